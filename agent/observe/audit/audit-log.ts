// Reads an audit log and its rotated files as streams, since this may run within the agent's memory limit.

import { createReadStream, existsSync, statSync } from 'node:fs';
import * as z from 'zod';
import { withOutcomeOf } from '#agent/decide/explain/eviction-outcome.ts';
import { podName } from '#agent/decide/pods/pod.ts';
import { EXIT, Failure } from '#agent/exit.ts';
import type { RecordedEviction } from '#agent/model/recorded-eviction.ts';
import { errorCode } from '#cgroup/disk/system-error.ts';
import { parseAs } from '#config/text/json-schemas.ts';
import { failedRead, HOST_PATHS, STANDARD_INPUT } from '../files/input-file.ts';
import { recordedEviction } from './eviction-record.ts';

/** A hundred times the largest eviction record. */
const MAX_LINE_LENGTH = 1 << 20;
export const IS_EVICTION = /"kind":\s*"evict(?:ing|ion)"/;

/** The log's files, oldest first. */
export function logFiles(log: string): readonly string[] {
  const files = [log];
  while (existsSync(`${log}.${files.length}`)) files.unshift(`${log}.${files.length}`);
  return files;
}

/** Completes the outcome of an eviction that an earlier run of the agent began with that run's records, if the log has them. */
export async function withEarlierRecords(end: RecordedEviction, log: string): Promise<RecordedEviction> {
  const evictions: RecordedEviction[] = [];
  const take = (line: string): void => {
    if (!IS_EVICTION.test(line) || !line.includes(end.name)) return;
    const record = recordedEviction(parseAs(z.unknown(), line));
    if (record?.uid === end.uid && podName(record) === podName(end) && record.time <= end.time)
      addRecord(evictions, record);
  };
  try {
    // Reading a pipe would take records away from its reader.
    for (const file of logFiles(log)) if (statSync(file).isFile()) await forEachLine(file, take);
  } catch {
    return end;
  }
  const earlier = evictions.at(-1);
  return earlier === undefined ? end : withOutcomeOf(earlier, end);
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
