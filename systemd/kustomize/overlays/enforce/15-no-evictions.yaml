# Nothing is evicted, even while the kubelet is away. components/protect and components/evict empty this file.
eviction:
  evictor: dry
