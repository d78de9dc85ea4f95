// Public exports.
export type { Reconfigurable } from '../api/admin.ts'
export type { ClusterAction } from '../store/remote/cluster-requests.ts'
