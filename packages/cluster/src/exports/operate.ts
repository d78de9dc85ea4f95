// Public exports.
export type {
  OperateOptions,
  OperatedProcess,
  OperatedServer,
  Operations,
  ProbeRequest,
  ProbeResponse,
  ProbeResponseWriter,
} from '../operate/api.ts'
export { operate } from '../operate/operate.ts'
