import type { Screen } from '#agent/io.ts';
import type { SizingAdvice } from '#agent/model/sizing.ts';
import { counted, humanBytes, humanDuration } from '#agent/text/human.ts';
import { visible } from '#agent/text/visible.ts';
import { wrapText } from '../shared/wrap-text.ts';
import { yamlText } from '../shared/yaml-text.ts';
import type { AdviceReport } from './rules/advice.ts';
import { UNPROVEN } from './rules/container-advice.ts';
import type { Patches } from './rules/patch.ts';
import { isAboutPod } from './rules/pod-advice.ts';

/** Formats each entry with its snippet to paste, which is never wrapped. `rest` says where to find the entries beyond `most`. */
export function adviceText(
  { advice }: AdviceReport,
  { most, rest }: { readonly most: number; readonly rest: string },
  screen: Screen,
): string {
  const entries = advice.slice(0, most).map((one) => {
    const paste = one.suggested === null ? '' : `${one.suggested.paste.replace(/^/gm, '    ')}\n`;
    return `${one.severity.toUpperCase().padEnd('MEDIUM'.length)}  ${visible(subjectOf(one))}\n${paragraph(`  ${one.sentence}`, screen)}${paste}`;
  });
  const more = advice.length > most ? `and ${advice.length - most} more: ${rest}\n` : '';
  const hasCommand = advice
    .slice(0, most)
    .some(({ suggested }) => suggested?.paste.startsWith('kubectl') === true);
  return `${entries.join('')}${more}${hasCommand ? `\n${paragraph(HELM_NOTE, screen, 0)}` : ''}`;
}

/** Many charts put no Helm label on their pods, so this note accompanies every kubectl command. */
const HELM_NOTE =
  'If Helm manages a workload, change its values instead: kubectl can make the next upgrade fail.';

function subjectOf({ namespace = '', workload, container }: SizingAdvice): string {
  if (workload === undefined) return 'the node';
  return `${workload.kind} ${namespace}/${workload.name}${container === undefined ? '' : `, container ${container}`}`;
}

/** Says how many containers should be resized, and how much history there is. `withHistory` says how to get more. */
export function basisText(
  { advice, totals, basis }: AdviceReport,
  withHistory: string,
  screen: Screen,
): string {
  const { containers, watched, watchedMs, tooEarly, minWatchedMs, replicas, nodes } = basis;
  const count = (howMany: number): string => counted(BigInt(howMany), 'container', 'containers');
  const ofPods = advice.filter(isAboutPod).length;
  if (containers + ofPods === 0) return 'No container was measured, so there is no advice on sizes.\n';
  const advised = advice.filter(({ container, code }) => container !== undefined && code !== UNPROVEN);
  const unsized = advised.filter(({ suggested }) => suggested === null).length;
  const sentences = [
    ...(ofPods === 0
      ? []
      : [
          `${counted(BigInt(ofPods), 'workload has a pod that is', 'workloads have pods that are')} too small as a whole.`,
        ]),
    ...(ofPods > 0 && advised.length === 0
      ? []
      : [
          `${advised.length === 0 ? 'None' : advised.length} of ${count(containers)} should be resized${totalsText(totals)}.`,
        ]),
    ...(unsized === 0 ? [] : [`For ${unsized} of them no value can be given.`]),
    nodes !== undefined
      ? `They have ${counted(BigInt(Math.trunc(replicas)), 'replica', 'replicas')} now, and were watched on ${counted(BigInt(nodes), 'node', 'nodes')} for up to ${humanDuration(watchedMs)}. Memory that is in no container is not checked here, but by advise on a node.`
      : watched === 0
        ? `This is based on one reading, which misses peaks and cannot show that a request is too high. ${withHistory}`
        : `The agent has watched ${watched === containers ? 'them' : `${watched} of them`} for up to ${humanDuration(watchedMs)}.`,
    ...(watched === 0 || tooEarly === 0
      ? []
      : [
          `${count(tooEarly)} may request too much, but must first be watched for ${humanDuration(minWatchedMs)}; advise --min-watched lowers that.`,
        ]),
  ];
  return paragraph(sentences.join(' '), screen, 0);
}

function totalsText({ addBytes, freeBytes }: AdviceReport['totals']): string {
  const parts = [
    ...(addBytes > 0n ? [`adds ${humanBytes(addBytes)}`] : []),
    ...(freeBytes > 0n ? [`frees ${humanBytes(freeBytes)}`] : []),
  ];
  return parts.length === 0 ? '' : `, which ${parts.join(' and ')} of requests`;
}

const PATCH_HEAD = `# Memory sizes from nodeqos advise. List this file under patches: in a kustomization that has these workloads.
# If that same kustomization sets their namespace, delete the lines with namespace: here.
# A workload that is sized well has no patch, so keep this file, and save later advice to a new one.
# kustomize puts the containers named here first. When you add, rename or remove a container, do so here too.
`;

/** Each patch is preceded by the advice that it applies, as YAML comments. */
export function patchText({ patches, others }: Patches): string {
  const comment = (one: SizingAdvice): string => `# ${visible(`${subjectOf(one)}: ${one.sentence}`)}\n`;
  const documents = patches.map(
    ({ document, entries }) => `${entries.map(comment).join('')}${yamlText(document)}`,
  );
  const rest = others.map(
    (one) => `${comment(one)}${one.suggested === null ? '' : `#   ${one.suggested.paste}\n`}`,
  );
  return `${PATCH_HEAD}${rest.length === 0 ? '' : `#\n# Without a patch:\n${rest.join('')}`}\n${documents.join('---\n')}`;
}

function paragraph(text: string, { columns }: Screen, indent = 2): string {
  return `${wrapText(visible(text), columns, indent)}\n`;
}
