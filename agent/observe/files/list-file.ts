import { closeSync, fstatSync, openSync, readSync, type Stats, statSync } from 'node:fs';
import { EXIT, Failure } from '#agent/exit.ts';
import { errorCode } from '#cgroup/disk/system-error.ts';
import type { TextFile } from '#config/diagnostic.ts';
import { parseJson } from '#config/text/document.ts';
import { JsonListScanner, MAX_FRAME_BYTES, startOfItems } from '#config/text/json-list.ts';
import { MAX_JSON_LIST_BYTES, MAX_YAML_BYTES } from '#config/text/limits.ts';
import { asList, type PlainValue } from '#config/text/plain-value.ts';
import { TOO_DEEP } from '#config/text/position.ts';
import { failedRead, HOST_PATHS, OversizedInput, readInputFile, STANDARD_INPUT } from './input-file.ts';
import { aboutToRead } from './slow-input.ts';

/** A file of Kubernetes objects. If `items` is set, `text` holds only the enclosing List, without its items. */
export interface ListFile extends TextFile {
  /** Parsed lazily from the file; iterating throws Failure 65 for invalid JSON. */
  readonly items?: Iterable<PlainValue>;
}

const CHUNK_BYTES = 1024 * 1024;
const BATCH_BYTES = 32 * 1024;
/** Finding the items takes about this share of the time, and parsing them the rest. */
const SCAN_SHARE = 0.2;

/**
 * Reads a file as `readInputFile` does, but leaves the items of a large JSON List on disk: the pods of a large cluster are
 * more text than one string can hold.
 */
export function readListFile(path: string, instead?: string, onProgress?: TextFile['onProgress']): ListFile {
  const stats = path === STANDARD_INPUT ? undefined : largeFileStats(path);
  try {
    return (
      (stats && openList(path, stats, onProgress)) ?? {
        ...readInputFile(path, HOST_PATHS, instead),
        onProgress,
      }
    );
  } catch (error) {
    if (!(error instanceof OversizedInput)) throw error;
    const remedy =
      'split it, or save it to a file as one JSON List (kubectl get -o json), which may have 2 GB';
    throw new OversizedInput(error.diagnostic.file, remedy);
  }
}

function largeFileStats(path: string): Stats | undefined {
  try {
    const stats = statSync(path);
    return stats.isFile() && stats.size > MAX_YAML_BYTES && stats.size <= MAX_JSON_LIST_BYTES
      ? stats
      : undefined;
  } catch {
    // readInputFile reports it.
    return undefined;
  }
}

/** Undefined if the file is not a JSON List. */
function openList(path: string, stats: Stats, onProgress: TextFile['onProgress']): ListFile | undefined {
  aboutToRead(stats.size);
  const read = rangeReader(path, stats);
  const headBytes = startOfItems(read(0, MAX_FRAME_BYTES).toString('latin1'));
  if (headBytes === undefined) return undefined;
  const head = read(0, headBytes).toString('utf8');
  const cuts = findCuts(path, stats, headBytes, onProgress);
  const end = cuts.at(-1) ?? 0;
  if (stats.size - end > MAX_FRAME_BYTES) return undefined;
  const tail = read(end, stats.size).toString('utf8');
  // A second `items` key would override the first, so such a file is not streamed.
  if (tail.includes('"items"')) return undefined;
  if (parseJson(head + tail) === undefined) throw damaged(path, end);
  function* items(first: number): Generator<PlainValue> {
    let start = first;
    for (const cut of cuts) {
      if (cut - start > MAX_YAML_BYTES) {
        throw new Failure(
          EXIT.badData,
          `${path}: an item after byte ${start} is larger than 64 MB; no Kubernetes object is, so check what wrote this file`,
        );
      }
      const batch = asList(parseJson(`[${read(start, cut).toString('utf8')}]`)) ?? [];
      if (batch.length === 0) throw damaged(path, start);
      yield* batch;
      start = cut + 1;
      onProgress?.(SCAN_SHARE + ((1 - SCAN_SHARE) * cut) / end);
    }
  }
  return { file: path, text: head + tail, items: { [Symbol.iterator]: () => items(headBytes) } };
}

function findCuts(
  path: string,
  stats: Stats,
  start: number,
  onProgress: TextFile['onProgress'],
): readonly number[] {
  const read = rangeReader(path, stats);
  const scanner = new JsonListScanner(start, BATCH_BYTES);
  for (let at = start; at < stats.size; at += CHUNK_BYTES) {
    const chunk = read(at, at + CHUNK_BYTES);
    if (chunk.includes(0)) throw damaged(path, at + chunk.indexOf(0));
    onProgress?.((SCAN_SHARE * at) / stats.size);
    const state = scanner.scan(chunk.toString('latin1'));
    if (scanner.isTooDeep) throw new Failure(EXIT.badData, `${path}: ${TOO_DEEP}`);
    if (state === 'closed') return scanner.cuts;
  }
  throw damaged(path, stats.size);
}

/** Reads ranges into one buffer, so a result is valid until the next call. */
function rangeReader(path: string, stats: Stats): (start: number, end: number) => Buffer {
  let buffer = Buffer.allocUnsafe(CHUNK_BYTES);
  return (start, end) => {
    if (end - start > buffer.length) buffer = Buffer.allocUnsafe(end - start);
    return readInto(buffer.subarray(0, end - start), path, stats, start);
  };
}

/** Opens the file on each call, so that no descriptor leaks if the caller stops iterating early. */
function readInto(buffer: Buffer, path: string, expected: Stats, start: number): Buffer {
  let descriptor: number | undefined;
  try {
    descriptor = openSync(path, 'r');
    const length = readSync(descriptor, buffer, 0, buffer.length, start);
    const { ino, size, mtimeMs } = fstatSync(descriptor);
    if (ino === expected.ino && size === expected.size && mtimeMs === expected.mtimeMs)
      return buffer.subarray(0, length);
  } catch (error) {
    throw failedRead(path, errorCode(error));
  } finally {
    if (descriptor !== undefined) closeSync(descriptor);
  }
  throw new Failure(EXIT.badData, `${path}: it changed while it was read; try again`);
}

function damaged(path: string, offset: number): Failure {
  return new Failure(
    EXIT.badData,
    `${path}: is not valid JSON after byte ${offset}; it may be cut off or damaged, so recreate it`,
  );
}
