// One call can make a store's function or schema reject a promise that nothing awaits. Node would end the process, and the
// client's retry would end the next leader. The host's own failures do not depend on that default: they reach its status.
import type { Logger } from '@quorate/core'
import type { Part } from './close-parts.ts'
import { platform } from './process-gauges.ts'

type Listen = (event: 'unhandledRejection', listener: (error: unknown) => void) => unknown

/** Logs all unhandled rejections of the process, until the result is closed. Their origin cannot be told without hooks. */
export function logUnhandledRejections(logger: Logger, given?: object): Part {
  const events = (given ?? platform()) as Partial<Record<'on' | 'off', Listen>> | undefined
  const log = (error: unknown): void =>
    logger.error(
      { error },
      'unhandled rejection: check that the functions and schemas of custom stores are synchronous',
    )
  events?.on?.('unhandledRejection', log)
  return { close: async () => void events?.off?.('unhandledRejection', log) }
}
