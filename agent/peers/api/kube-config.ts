/**
 * Re-exports the only part of the client library in use, for dynamic import. That lets the bundler drop the library's
 * object models, which are nine tenths of its size, load time and memory.
 */
export { KubeConfig } from '@kubernetes/client-node';
