// Reads an audit log and its rotated files as streams, since this may run within the agent's memory limit.

import { createReadStream, existsSync } from 'node:fs';
import { stat } from 'node:fs/promises';
import * as z from 'zod';
import { overviewEviction, withEviction, withOutcomeOf } from '#agent/decide/explain/eviction-outcome.ts';
import { podName } from '#agent/decide/pods/pod.ts';
import { EXIT, Failure } from '#agent/exit.ts';
import type { OverviewEviction } from '#agent/model/overview.ts';
import type { RecordedEnds } from '#agent/model/page.ts';
import { POD_END, type RecordedEviction, type RecordedPodEnd } from '#agent/model/recorded-eviction.ts';
import { errorCode } from '#cgroup/disk/system-error.ts';
import { parseAs } from '#config/text/json-schemas.ts';
import { failedRead, HOST_PATHS, STANDARD_INPUT } from '../files/input-file.ts';
import { recordedEviction } from './eviction-record.ts';

/** A hundred times the largest eviction record. */
const MAX_LINE_LENGTH = 1 << 20;
export const IS_EVICTION = /"kind":\s*"evict(?:ing|ion)"/;
export const IS_POD_END = /"kind":\s*"pod-ended"/;

/** The log's files, oldest first. */
export function logFiles(log: string): readonly string[] {
  const files = [log];
  while (existsSync(`${log}.${files.length}`)) files.unshift(`${log}.${files.length}`);
  return files;
}

/** The evictions and the ended pods that the log recorded before a time, newest first, and at most `count` of each. */
export async function readEarlierEnds(log: string, beforeMs: number, count: number): Promise<RecordedEnds> {
  let evictions: readonly OverviewEviction[] = [];
  let podEnds: readonly RecordedPodEnd[] = [];
  await forEachReadableLine(log, (line) => {
    const eviction = IS_EVICTION.test(line) ? overviewEviction(parseAs(z.unknown(), line)) : undefined;
    if (eviction !== undefined && eviction.atMs < beforeMs)
      evictions = withEviction(evictions, eviction).slice(0, count);
    const end = IS_POD_END.test(line) ? parseAs(POD_END, line) : undefined;
    if (end !== undefined && Date.parse(end.time) < beforeMs) podEnds = [end, ...podEnds].slice(0, count);
  });
  return { evictions, podEnds };
}

/** Completes a record of an eviction with the earlier records of the same attempt, if the log has them. */
export async function withEarlierRecords(last: RecordedEviction, log: string): Promise<RecordedEviction> {
  const evictions: RecordedEviction[] = [];
  await forEachReadableLine(log, (line) => {
    if (!IS_EVICTION.test(line) || !line.includes(last.name)) return;
    const record = recordedEviction(parseAs(z.unknown(), line));
    if (record?.uid === last.uid && podName(record) === podName(last) && record.time < last.time)
      addRecord(evictions, record);
  });
  addRecord(evictions, last);
  return evictions.at(-1) ?? last;
}

/** Reads a log and its rotated files, and skips those that cannot be read. */
async function forEachReadableLine(log: string, take: (line: string) => void): Promise<void> {
  for (const file of logFiles(log)) {
    const stats = await stat(file).catch(() => undefined);
    // Reading a pipe would take records away from its reader.
    if (stats?.isFile() === true) await forEachLine(file, take).catch(() => undefined);
  }
}

/** Adds a record to the evictions of one pod name. An outcome is merged into the record of its eviction's start. */
export function addRecord(evictions: RecordedEviction[], record: RecordedEviction): void {
  const last = evictions.at(-1);
  const isOpen = last?.uid === record.uid && (last.outcome === undefined || last.handedOver === true);
  const { outcome, unresumed } = record;
  // Skip this duplicate: the earlier agent run recorded the outcome, but ended before it had updated pending.json.
  if (unresumed === true && last?.uid === record.uid && !isOpen) return;
  if (!isOpen || outcome === undefined || outcome === 'dry-run') evictions.push(record);
  else evictions[evictions.length - 1] = withOutcomeOf(last, record);
}

/** Throws Failure. */
export async function forEachLine(file: string, take: (line: string, number: number) => void): Promise<void> {
  const name = HOST_PATHS.nameOf(file);
  const stream = file === STANDARD_INPUT ? process.stdin : createReadStream(file);
  const remedy = "give the agent's audit.jsonl as --audit-log FILE";
  let rest = '';
  let count = 0;
  try {
    for await (const chunk of stream.setEncoding('utf8') as AsyncIterable<string>) {
      const lines = (rest + chunk).split('\n');
      rest = lines.pop() ?? '';
      for (const [index, line] of lines.entries()) take(line, count + index + 1);
      count += lines.length;
      if (rest.length > MAX_LINE_LENGTH) break;
    }
  } catch (error) {
    const code = errorCode(error);
    throw code === 'ENOENT'
      ? new Failure(EXIT.noInput, `${name}: there is no such file; ${remedy}`)
      : failedRead(name, code, remedy);
  }
  if (rest.length > MAX_LINE_LENGTH)
    throw new Failure(EXIT.badData, `${name}:${count + 1}: the line is too long for a record; ${remedy}`);
  take(rest, count + 1);
}
