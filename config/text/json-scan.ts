import type { PlainValue } from './plain-value.ts';
import type { KeyPath, PositionNode } from './position.ts';

export interface JsonScan {
  readonly value: PlainValue;
  /** Only if positions were requested. */
  readonly root: PositionNode | undefined;
  /** Keys that a map contains more than once, each with the offset of the later one. */
  readonly duplicates: readonly { readonly path: KeyPath; readonly offset: number }[];
}

/** A list or map being parsed, and the key that awaits its value. */
interface Frame {
  readonly target: PlainValue[] | Record<string, PlainValue>;
  readonly node: PositionNode | undefined;
  /** Absent for the frame around the whole document. */
  readonly path: KeyPath | undefined;
  key: string | undefined;
}

/** Brackets, strings, numbers and literals. Commas and colons are implied by the token order. */
const TOKEN = /[{}[\]]|"(?:[^"\\]|\\.)*"|-?[0-9][0-9.eE+-]*|true|false|null/g;

/**
 * Rescans text that JSON.parse has accepted, to recover exact integers, positions and duplicate keys. Uses an explicit stack, so
 * depth cannot overflow the call stack. Positions cost memory and are recorded only on request.
 */
export function scanJson(text: string, positions: 'with-positions' | 'without-positions'): JsonScan {
  const node = positions === 'with-positions' ? positionNode(0) : undefined;
  const top: Frame = { target: [], node, path: undefined, key: undefined };
  const frames: Frame[] = [top];
  const duplicates: { path: KeyPath; offset: number }[] = [];
  for (const { 0: token, index } of text.matchAll(TOKEN)) {
    const frame = frames.at(-1) ?? top;
    if ('}]'.includes(token)) {
      frames.pop();
    } else if (!Array.isArray(frame.target) && frame.key === undefined) {
      const duplicate = addKey(frame, JSON.parse(token) as string, index);
      duplicates.push(...(duplicate === undefined ? [] : [{ path: duplicate, offset: index }]));
    } else {
      const opened = addValue(frame, token, index);
      if (opened !== undefined) {
        frames.push(opened);
      }
    }
  }
  const value = Array.isArray(top.target) ? top.target[0] : undefined;
  return { value: value ?? null, root: node?.children.get(0), duplicates };
}

/** Records the next key; returns its path if it is a duplicate. */
function addKey(frame: Frame, key: string, offset: number): KeyPath | undefined {
  frame.key = key;
  frame.node?.children.set(key, positionNode(offset));
  return Object.hasOwn(frame.target, key) ? [...(frame.path ?? []), key] : undefined;
}

/** Adds a value to its list or map; returns a new frame if the value opens a list or map. */
function addValue(frame: Frame, token: string, offset: number): Frame | undefined {
  const value = token === '[' ? [] : token === '{' ? emptyRecord() : undefined;
  const key = Array.isArray(frame.target) ? frame.target.length : (frame.key ?? '');
  if (Array.isArray(frame.target)) {
    frame.node?.children.set(key, positionNode(offset));
    frame.target.push(value ?? scalar(token));
  } else {
    frame.target[key] = value ?? scalar(token);
    frame.key = undefined;
  }
  return value === undefined
    ? undefined
    : {
        target: value,
        node: frame.node?.children.get(key),
        path: frame.path === undefined ? [] : [...frame.path, key],
        key: undefined,
      };
}

/** A map without prototype, so that a key such as __proto__ is a key like any other. */
function emptyRecord(): Record<string, PlainValue> {
  return Object.create(null) as Record<string, PlainValue>;
}

function positionNode(offset: number): PositionNode {
  return { offset, children: new Map() };
}

function scalar(token: string): PlainValue {
  const value = JSON.parse(token) as PlainValue;
  return typeof value === 'number' && !Number.isSafeInteger(value) && /^-?[0-9]+$/.test(token)
    ? BigInt(token)
    : value;
}
