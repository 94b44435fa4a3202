// The containers of a pod template as one string, which fits both a metric's label and a line of the history.
// "certs,tunnel/api,logs" lists the init containers and then the others, in order. In "?/api" the init containers are not known.
import type { Pod } from '#agent/model/pod.ts';
import type { ContainerSize } from '#agent/model/sizing.ts';

const UNKNOWN = '?';
const VALID = /^(?=.{0,253}$)(?:\?|[a-z\d,-]*)\/[a-z\d,-]+$/;

/** The pod template's containers in that form; undefined if the pod has no template, or if its containers are not known. */
export function templateOf({
  controllerKind,
  labels,
  containers,
  templateContainers,
}: Pod): string | undefined {
  if (controllerKind === undefined && !labels.has('pod-template-hash')) return undefined;
  const regular = containers.filter(({ type }) => type === 'regular').map(({ name }) => name);
  const list = (isRegular: boolean): string | undefined =>
    templateContainers?.filter((name) => regular.includes(name) === isRegular).join();
  const text = templateContainers === undefined ? impliedTemplate(regular) : `${list(false)}/${list(true)}`;
  return VALID.test(text ?? '') ? text : undefined;
}

/**
 * Infers the template of a pod with one regular container. Every template has such a container, so this one cannot have been
 * injected.
 */
function impliedTemplate(regular: readonly string[]): string | undefined {
  return regular.length === 1 ? `${UNKNOWN}/${regular.join()}` : undefined;
}

/** The template's `initContainers` or `containers`, whichever this container belongs in; undefined if they are not known. */
export function templateContainers({
  template = '',
  isInit,
}: Pick<ContainerSize, 'template' | 'isInit'>): readonly string[] | undefined {
  const list = VALID.test(template) ? template.split('/')[isInit === true ? 0 : 1] : undefined;
  return list === UNKNOWN ? undefined : list?.split(',');
}
