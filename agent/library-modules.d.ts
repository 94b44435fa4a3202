// Types for single modules of libraries that declare types only for their index. Importing the index would load much that the agent
// does not use.
declare module 'prom-client/lib/counter.js' {
  export { Counter as default } from 'prom-client';
}
declare module 'prom-client/lib/gauge.js' {
  export { Gauge as default } from 'prom-client';
}
declare module 'prom-client/lib/histogram.js' {
  export { Histogram as default } from 'prom-client';
}
declare module 'prom-client/lib/registry.js' {
  export { Registry as default } from 'prom-client';
}
declare module 'systeminformation/lib/memory.js' {
  import type { mem } from 'systeminformation';

  const memory: { readonly mem: typeof mem };
  export default memory;
}
declare module 'winston/lib/winston/create-logger.js' {
  export { createLogger as default } from 'winston';
}
declare module 'winston/lib/winston/transports/stream.js' {
  import type { transport, transports } from 'winston';

  const StreamTransport: new (options: transports.StreamTransportOptions) => transport;
  export default StreamTransport;
}
