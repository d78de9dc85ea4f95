// Exports for other packages.
export { healthFacts, mapVoters, placementStatus, shownHost } from '../sets/host-status.ts'
export type { HostFacts } from '../sets/host-status.ts'
export { connectCluster } from '../store/remote/remote-cluster.ts'
export type { RemoteCluster } from '../store/remote/remote-cluster.ts'
