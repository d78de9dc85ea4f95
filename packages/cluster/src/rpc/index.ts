// The client layer that all stores share (ADR 73).
export type {
  Attempts,
  GroupRoute,
  RequestExchange,
  RequestSpec,
  AdminCallOptions,
} from './call-spec.ts'
export { KeysInTransitError, KeysMovedError } from './call-spec.ts'
export type { Codec, HostWelcome, TimedRequest } from './codec.ts'
export { deadlines } from './deadlines.ts'
export {
  LINEAGE_RECORD,
  MESSAGE_RECORD,
  PROGRESS_RECORD,
  FrameBuilder,
  WELCOME_RECORD,
  eachRecord,
  eachReply,
  CLUSTER_RECORD,
  readReplyRecord,
} from './frames.ts'
export { PING_TIMEOUT_MS } from './heartbeat.ts'
export { Pool, mayRetryRead } from './pool.ts'
export { retryOperation } from './retry-operation.ts'
export { DEFAULT_TIMEOUT_MS } from './routed-call.ts'
export { RoutedCalls } from './routed-calls.ts'
export { LONG_ANSWER_MS, SHORT_ANSWER_MS } from './slow-line.ts'
