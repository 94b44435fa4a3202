eviction: { availability: honest }
stuckContainers: { mode: enforce, after: 2s }
loop: { interval: 100ms, minInterval: 20ms }
