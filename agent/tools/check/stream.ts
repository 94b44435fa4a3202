// Reads a stream of manifests. kubectl accepts some YAML that our parser does not, such as a continuation line that is not
// indented. Such YAML in another chart's object must not keep the agents from being checked, so those objects are skipped.

import type { TextFile } from '#config/diagnostic.ts';
import { type DocumentsReading, readObjectDocuments } from '#config/text/document.ts';
import { splitDocuments } from '#config/text/yaml-split.ts';
import { agentsIn } from './manifests.rules.ts';

/** Matches a container, an image or a path that is named nodeqos, but not a label or a namespace of that name. */
const NAMES_AGENT = /(?:[\s{,](?:name|image): *["']?|\/)nodeqos(?![\w-])/;

/**
 * An unparsable document is an error only if it may be an agent's DaemonSet, is one of that agent's ConfigMaps, or is not an object
 * at all.
 */
export function readManifestStream(input: TextFile): DocumentsReading {
  const whole = readObjectDocuments(input);
  if ('documents' in whole) return whole;
  const pieces = splitDocuments(input.text).map(({ text }) => ({
    text,
    mayBeSkipped: isOtherObject(text) && 'diagnostic' in readObjectDocuments({ file: input.file, text }),
  }));
  const readKeeping = (configMapNames: readonly string[]): DocumentsReading => {
    const texts = pieces.map(({ text, mayBeSkipped }) =>
      mayBeSkipped && !isConfigMapAmong(text, configMapNames) ? blanked(text) : text,
    );
    return readObjectDocuments({ file: input.file, text: texts.join('') });
  };
  const readable = readKeeping([]);
  if ('diagnostic' in readable) return readable;
  const agents = agentsIn(input.file, readable.documents) ?? [];
  return readKeeping(agents.flatMap(({ configMapNames }) => configMapNames));
}

/** Whether the text mentions an object of this kind, in YAML or JSON. */
export function hasKind(text: string, kind: 'DaemonSet' | 'ConfigMap'): boolean {
  return new RegExp(`\\bkind["']?\\s*:\\s*["']?${kind}\\b`).test(text);
}

function isOtherObject(text: string): boolean {
  return /^kind *:/m.test(text) && !(hasKind(text, 'DaemonSet') && NAMES_AGENT.test(text));
}

function isConfigMapAmong(text: string, names: readonly string[]): boolean {
  const declaredNames = [...text.matchAll(/[\s{,]name: *["']?([\w.-]+)/g)];
  return hasKind(text, 'ConfigMap') && declaredNames.some(([, name = '']) => names.includes(name));
}

/** Removes everything but the line breaks, so that diagnostics in later documents have the right line number. */
function blanked(text: string): string {
  return text.replaceAll(/[^\n]+/g, '');
}
