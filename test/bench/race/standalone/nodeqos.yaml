eviction: { availability: honest, lookahead: 1s }
stuckContainers: { mode: enforce, after: 2s }
loop: { minInterval: 50ms, pollMemory: true }
