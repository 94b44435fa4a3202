eviction: { availability: honest, lookahead: 1s }
stuckContainers: { mode: enforce, after: 2s }
loop: { interval: 100ms, minInterval: 50ms }
