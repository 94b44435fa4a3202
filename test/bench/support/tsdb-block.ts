// Writes a block of Prometheus' storage (tsdb/docs/format). promtool would take an hour to backfill a billion samples.
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

/** A series that keeps one value, as a peak mostly does. */
export interface SteadySeries {
  readonly labels: Readonly<Record<string, string>>;
  readonly value: number;
}

const ULID = '01J00000000000000000000000';
const SAMPLES_PER_CHUNK = 120;

const CASTAGNOLI = Uint32Array.from({ length: 256 }, (_, byte) => {
  let crc = byte;
  for (let bit = 0; bit < 8; bit += 1) crc = crc & 1 ? (crc >>> 1) ^ 0x82f63b78 : crc >>> 1;
  return crc;
});

function u32(value: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32BE(value >>> 0);
  return bytes;
}

function withCrc(body: Buffer): Buffer {
  let crc = -1;
  for (const byte of body) crc = (CASTAGNOLI[(crc ^ byte) & 255] ?? 0) ^ (crc >>> 8);
  return Buffer.concat([body, u32(~crc)]);
}

/** Unsigned. A signed one that is not negative is that of its double. */
function varints(...values: readonly number[]): Buffer {
  const bytes: number[] = [];
  for (let rest of values) {
    for (; rest >= 128; rest = Math.floor(rest / 128)) bytes.push((rest % 128) + 128);
    bytes.push(rest);
  }
  return Buffer.from(bytes);
}

const text = (value: string): Buffer => Buffer.concat([varints(value.length), Buffer.from(value)]);

function table(entries: readonly Buffer[]): Buffer {
  const body = Buffer.concat([u32(entries.length), ...entries]);
  return Buffer.concat([u32(body.length), withCrc(body)]);
}

class BinaryFile {
  readonly parts: Buffer[] = [];
  length = 0;

  /** Gives its offset. */
  add(part: Buffer, alignment = 1): number {
    const padding = (alignment - (this.length % alignment)) % alignment;
    this.parts.push(Buffer.alloc(padding), part);
    this.length += padding + part.length;
    return this.length - part.length;
  }
}

/** After its second sample, a steady XOR chunk has two zero bits for each. Gives the index' account of the chunks. */
function addChunks(file: BinaryFile, value: number, fromMs: number, toMs: number, stepMs: number): Buffer {
  const first = Buffer.alloc(8);
  first.writeDoubleBE(value);
  const spanMs = (SAMPLES_PER_CHUNK - 1) * stepMs;
  const metas: Buffer[] = [];
  for (let atMs = fromMs, before = 0; atMs + spanMs < toMs; atMs += spanMs + stepMs) {
    const start = [Buffer.from([1, 0, SAMPLES_PER_CHUNK]), varints(2 * atMs), first, varints(stepMs)];
    const chunk = Buffer.concat([...start, Buffer.alloc(SAMPLES_PER_CHUNK / 4)]);
    const offset = file.add(Buffer.concat([varints(chunk.length - 1), withCrc(chunk)]));
    metas.push(
      atMs === fromMs ? varints(2 * atMs, spanMs, offset) : varints(stepMs, spanMs, 2 * (offset - before)),
    );
    before = offset;
  }
  return Buffer.concat([varints(metas.length), ...metas]);
}

/** Names and values are ASCII. Series of one value share their chunks, which Prometheus still decodes for each. */
export function writeBlock(
  data: string,
  series: readonly SteadySeries[],
  fromMs: number,
  toMs: number,
  stepMs: number,
): void {
  const sorted = series
    .map(({ labels, value }) => ({
      value,
      key: Object.entries(labels)
        .map((pair) => pair.join('\0'))
        .sort()
        .join('\0'),
    }))
    .sort((a, b) => (a.key < b.key ? -1 : 1));
  const symbols = [...new Set(sorted.flatMap(({ key }) => key.split('\0')))].sort();
  const symbolAt = new Map(symbols.map((symbol, at) => [symbol, at]));
  const [chunks, index] = [new BinaryFile(), new BinaryFile()];
  chunks.add(Buffer.from('85bd40dd01000000', 'hex'));
  index.add(Buffer.from('baaad70002', 'hex'));
  const offsets = [index.add(table(symbols.map(text))), index.length];
  const metas = new Map<number, Buffer>();
  const postings = new Map<string, Buffer[]>();
  for (const { key, value } of sorted) {
    const meta = metas.get(value) ?? addChunks(chunks, value, fromMs, toMs, stepMs);
    metas.set(value, meta);
    const words = key.split('\0');
    const body = Buffer.concat([
      varints(words.length / 2, ...words.map((word) => symbolAt.get(word) ?? 0)),
      meta,
    ]);
    const id = u32(index.add(Buffer.concat([varints(body.length), withCrc(body)]), 16) / 16);
    for (const pair of [
      '\0',
      ...words.flatMap((word, at) => (at % 2 === 0 ? `${word}\0${words[at + 1]}` : [])),
    ]) {
      const ids = postings.get(pair) ?? [];
      ids.push(id);
      postings.set(pair, ids);
    }
  }
  offsets.push(index.length, index.add(table([])), index.length);
  const entries = [...postings.keys()].sort().map((pair) => {
    const offset = index.add(table(postings.get(pair) ?? []), 4);
    return Buffer.concat([varints(2), ...pair.split('\0').map(text), varints(offset)]);
  });
  offsets.push(index.add(table(entries)));
  index.add(withCrc(Buffer.concat(offsets.flatMap((offset) => [u32(0), u32(offset)]))));
  const folder = join(data, ULID);
  mkdirSync(join(folder, 'chunks'), { recursive: true });
  writeFileSync(join(folder, 'chunks/000001'), Buffer.concat(chunks.parts));
  writeFileSync(join(folder, 'index'), Buffer.concat(index.parts));
  const meta = {
    ulid: ULID,
    minTime: fromMs,
    maxTime: toMs,
    version: 1,
    compaction: { level: 1, sources: [ULID] },
  };
  writeFileSync(join(folder, 'meta.json'), JSON.stringify(meta));
}
