import { visible } from '#agent/text/visible.ts';

/** `false` is left out, so that a child can be conditional. */
export type Child = Node | string | false;

/** Creates `tag.class.class`. Strings only ever become text, with their control characters escaped. */
export function h(selector: string, ...children: readonly Child[]): HTMLElement {
  const [tag = 'div', ...classes] = selector.split('.');
  const element = document.createElement(tag);
  element.classList.add(...classes);
  for (const child of children) {
    if (child !== false) element.append(typeof child === 'string' ? visible(child) : child);
  }
  return element;
}

export function withAttributes(
  element: HTMLElement,
  attributes: Readonly<Record<string, string>>,
): HTMLElement {
  for (const [name, value] of Object.entries(attributes)) element.setAttribute(name, visible(value));
  return element;
}

/** One layer of a `.bar`, from its left edge to `amount`. */
export function layer(kind: string, amount: number, scale: number): HTMLElement {
  const element = h(`span.${kind}`);
  element.style.width = `${scale > 0 ? Math.min(Math.max(amount / scale, 0), 1) * 100 : 0}%`;
  return element;
}

/** An entry of a `.legend`. */
export function key(kind: string, text: string): HTMLElement {
  return h('span', h(`i.${kind}`), text);
}

/** An element of index.html. */
export function byId<T extends HTMLElement>(id: string, type: new () => T): T {
  const element = document.getElementById(id);
  if (element instanceof type) return element;
  throw new Error(`index.html has no ${type.name} #${id}`);
}

/** Sets an element's content. Only what differs is touched, so focus, selection and a screen reader's position survive. */
export function show(id: string, ...children: readonly Child[]): void {
  patchChildren(byId(id, HTMLElement), h('div', ...children));
}

function patchChildren(shown: Element, wanted: Element): void {
  const children = [...wanted.childNodes];
  for (const [index, child] of children.entries()) {
    const old = shown.childNodes[index];
    if (old?.isEqualNode(child) === true) continue;
    // A new item at the top of a list pushes the others down, with their links.
    const isPushedDown =
      old instanceof HTMLLIElement && children.slice(index).some((later) => later.isEqualNode(old));
    if (old === undefined || isPushedDown) shown.insertBefore(child, old ?? null);
    else patch(old, child);
  }
  for (const surplus of [...shown.childNodes].slice(children.length)) surplus.remove();
}

function patch(shown: ChildNode, wanted: ChildNode): void {
  const isSameElement = shown.cloneNode().isEqualNode(wanted.cloneNode());
  if (isSameElement && shown instanceof Element && wanted instanceof Element) patchChildren(shown, wanted);
  else shown.replaceWith(wanted);
}
