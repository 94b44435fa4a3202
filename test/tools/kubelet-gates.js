// Rewrites the feature gate tables in config/kubelet/ from a git clone of Kubernetes.
// Give one revision for each modelled release, oldest first: node test/tools/kubelet-gates.js CLONE v1.33.13 v1.34.3 ...
import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { parse } from 'yaml';

const [clone, ...revisions] = process.argv.slice(2);

/** A file at a revision, without its Go comments. */
function sourceAt(revision, path) {
  const text = execFileSync('git', ['-C', clone, 'show', `${revision}:${path}`], { encoding: 'utf8' });
  return text.replace(/\/\/.*/g, '');
}

/** The entries of the Go map whose name ends in `suffix`, as [constant, source text]. */
function mapEntries(source, suffix) {
  const body = new RegExp(`^var \\w+${suffix} = .*?^}`, 'ms').exec(source)?.[0] ?? '';
  return [...body.matchAll(/^\t(?:\w+\.)?(\w+): +(.*?)(?=^\t\w|^})/gms)].map(([, name, text]) => [
    name,
    text,
  ]);
}

function stageText({ preRelease, default: isOn, lockToDefault }) {
  return `${preRelease.toLowerCase()} ${isOn ? 'on' : 'off'}${lockToDefault ? ' locked' : ''}`;
}

function readRelease(revision) {
  const kubernetes = (path) => sourceAt(revision, path);
  const staging = (path) => kubernetes(`staging/src/k8s.io/${path}`);
  const minor = Number(
    /DefaultKubeBinaryVersion = "1\.(\d+)"/.exec(staging('component-base/version/base.go'))[1],
  );
  const features = kubernetes('pkg/features/kube_features.go');
  // The list also has gates that only other components register, and names some by their Go constant.
  const registered = [
    features,
    // Until 1.37, this import makes the kubelet register the gates of the controller managers.
    kubernetes('pkg/cluster/ports/ports.go').includes('"k8s.io/cloud-provider/options"')
      ? staging('controller-manager/pkg/features/kube_features.go')
      : '',
    ...['logs/api/v1', 'metrics/features'].map((path) => staging(`component-base/${path}/kube_features.go`)),
  ].join();
  const gateName = (constant) =>
    new RegExp(`\\b${constant} +featuregate.Feature = "(\\w+)"`).exec(features)?.[1] ?? constant;
  const applies = ({ version, minCompatibilityVersion = '1.0' }) =>
    Number(version.split('.')[1]) <= minor && Number(minCompatibilityVersion.split('.')[1]) < minor;

  const stages = { AllAlpha: 'alpha off', AllBeta: 'beta off' };
  for (const { name, versionedSpecs } of parse(
    kubernetes('test/compatibility_lifecycle/reference/versioned_feature_list.yaml'),
  )) {
    const spec = versionedSpecs.findLast(applies);
    if (spec !== undefined && new RegExp(`\\b${name}\\b`).test(registered))
      stages[gateName(name)] = stageText(spec);
  }
  for (const [name, text] of mapEntries(staging('client-go/features/known_features.go'), 'FeatureGates')) {
    const last = text.slice(text.lastIndexOf('{'));
    stages[name] = stageText({
      preRelease: /PreRelease: (\w+)/.exec(last)[1],
      default: /\bDefault: true/.test(last),
      lockToDefault: last.includes('LockToDefault: true'),
    });
  }
  const dependencies = {};
  for (const [name, text] of mapEntries(features, 'Dependencies')) {
    const needed = (text.match(/\b[A-Z]\w+\b(?!\()/g) ?? []).map(gateName);
    const unknown = needed.find((gate) => !(gate in stages));
    if (unknown !== undefined)
      throw new Error(`${revision}: ${name} depends on ${unknown}, which was not found`);
    if (needed.length > 0) dependencies[gateName(name)] = needed.sort().join(' ');
  }
  return { minor, stages, dependencies };
}

/** One line per gate, with the releases in which its value changes. */
function writeTable(releases, table, absent) {
  const names = [...new Set(releases.flatMap((release) => Object.keys(release[table])))].sort();
  const lines = names.map((name) => {
    const changes = releases
      .filter((release, index) => release[table][name] !== releases[index - 1]?.[table][name])
      .map((release) => [release.minor, release[table][name] ?? absent]);
    return `"${name}": ${JSON.stringify(Object.fromEntries(changes))}`;
  });
  writeFileSync(`config/kubelet/gate-${table}.json`, `{\n${lines.join(',\n')}\n}\n`);
}

if (revisions.length === 0) throw new Error('give a clone of Kubernetes, and a revision for each release');
const releases = revisions.map(readRelease);
writeTable(releases, 'stages', 'removed');
writeTable(releases, 'dependencies', '');
