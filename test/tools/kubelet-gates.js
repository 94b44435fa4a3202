// Rewrites the feature gate tables in config/kubelet/ from Kubernetes' Go modules. Needs `go`.
// Give one tag for each modelled release, oldest first: node test/tools/kubelet-gates.js 1.33.13 1.34.3 ...
import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { parse } from 'yaml';

function moduleReader(name, tag) {
  const { Dir } = JSON.parse(execFileSync('go', ['mod', 'download', '-json', `k8s.io/${name}@v${tag}`]));
  return (path) => readFileSync(`${Dir}/${path}`, 'utf8').replace(/\/\/.*/g, '');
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

function readRelease(tag) {
  const minor = Number(tag.split('.')[1]);
  const kubernetes = moduleReader('kubernetes', tag);
  const base = moduleReader('component-base', tag.replace(/^1/, '0'));
  const client = moduleReader('client-go', tag.replace(/^1/, '0'));
  const controllers = moduleReader('controller-manager', tag.replace(/^1/, '0'));
  const features = kubernetes('pkg/features/kube_features.go');
  // The list also has gates that only other components register, and names some by their Go constant.
  const registered = [
    features,
    // The kubelet links this package, which registers its gates.
    controllers('pkg/features/kube_features.go'),
    ...['logs/api/v1', 'metrics/features'].map((path) => base(`${path}/kube_features.go`)),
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
  for (const [name, text] of mapEntries(client('features/known_features.go'), 'FeatureGates')) {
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
    if (unknown !== undefined) throw new Error(`${tag}: ${name} depends on ${unknown}, which was not found`);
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

const releases = process.argv.slice(2).map(readRelease);
if (releases.length === 0) throw new Error('give one tag for each release, such as 1.33.13 1.34.3');
writeTable(releases, 'stages', 'removed');
writeTable(releases, 'dependencies', '');
