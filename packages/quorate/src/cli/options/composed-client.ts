// The client of a composed store. It has its own module, so that commands against a key-value store do not load it.
export { connectCluster } from '@quorate/cluster/internal'
