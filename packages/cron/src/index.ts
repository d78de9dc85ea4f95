// Lets one of many processes with the same schedule run each job: the coordinator that node-cron asks.
/**
 * A run coordinator for `node-cron`.
 *
 * @packageDocumentation
 */
import { QuorateError, flatPrefix } from '@quorate/core'
import { rejectUnknownOptions, requirePart } from '@quorate/core/internal'
import type { KeyPart } from '@quorate/kv'
import { Coordinator } from './coordinator.ts'
import type { CoordinatorKv, RunCoordinator } from './coordinator.ts'
import { loadNodeCron } from './library.ts'

export type { CoordinatorKv, RunCoordinator } from './coordinator.ts'

/** Options of {@link runCoordinator}. */
export interface RunCoordinatorOptions<Prefix = string> {
  /**
   * Prefix of lock names and completion record keys: a string or a tuple.
   *
   * @defaultValue `'cron/'`
   */
  readonly prefix?: Prefix | undefined
}

/**
 * Creates a `node-cron` coordinator that assigns each scheduled run to one process.
 *
 * If that process dies during the run, another process repeats the run.
 *
 * @param kv A store from `openStore` or `createKv`, or a client from `connect`.
 * @throws `INVALID_OPTIONS` if an option is unknown or `prefix` is neither a string nor a tuple.
 * @throws `NOT_SUPPORTED` if the installed `node-cron` ignores coordinators.
 * @example
 * ```ts
 * import { schedule } from 'node-cron'
 * import { runCoordinator } from '@quorate/cron'
 * import type { KvView } from '@quorate/kv'
 *
 * declare const kv: KvView
 * const coordinator = runCoordinator(kv)
 * schedule('0 3 * * *', () => console.log('writing the report'), {
 *   name: 'report', // identical in all processes
 *   distributed: true,
 *   runCoordinator: coordinator,
 * })
 * ```
 */
export function runCoordinator(
  kv: CoordinatorKv,
  options: RunCoordinatorOptions<string | readonly KeyPart[]> = {},
): RunCoordinator {
  requirePart('the store of runCoordinator', kv, ['lock', 'get'], '(await openStore()).kv')
  rejectUnknownOptions(options, ['prefix'], 'runCoordinator')
  const prefix = flatPrefix(options.prefix ?? 'cron/')
  if (typeof prefix !== 'string') {
    const message = `the prefix of runCoordinator must be a string, such as 'cron/', not ${typeof prefix}`
    throw new QuorateError('INVALID_OPTIONS', message)
  }
  return new Coordinator(kv, prefix, loadNodeCron(import.meta.url))
}
