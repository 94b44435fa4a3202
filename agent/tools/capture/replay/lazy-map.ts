/** A map that is built when it is first read. */
export class LazyMap<K, V> implements ReadonlyMap<K, V> {
  readonly #build: () => ReadonlyMap<K, V>;
  #built: ReadonlyMap<K, V> | undefined;

  constructor(build: () => ReadonlyMap<K, V>) {
    this.#build = build;
  }

  get #map(): ReadonlyMap<K, V> {
    this.#built ??= this.#build();
    return this.#built;
  }

  get size(): number {
    return this.#map.size;
  }

  get(key: K): V | undefined {
    return this.#map.get(key);
  }

  has(key: K): boolean {
    return this.#map.has(key);
  }

  forEach(visit: (value: V, key: K, map: ReadonlyMap<K, V>) => void): void {
    this.#map.forEach(visit);
  }

  keys(): MapIterator<K> {
    return this.#map.keys();
  }

  values(): MapIterator<V> {
    return this.#map.values();
  }

  entries(): MapIterator<[K, V]> {
    return this.#map.entries();
  }

  [Symbol.iterator](): MapIterator<[K, V]> {
    return this.entries();
  }
}
