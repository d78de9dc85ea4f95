// The public exports: a log on its hosts, its server and its remote client.
/**
 * A replicated log on disk: topics, partitions and consumer groups.
 *
 * @packageDocumentation
 */
export { connectLog, type ConnectLogOptions } from './client/connect-log.ts'
export type { LogAction } from './host/actions.ts'
export { createLog, type ClusterLogOptions, type LogOptions } from './host/create-log.ts'
export { serveLog, type ServeLogOptions } from './host/serve-log.ts'
export type * from './log.ts'
