// A load as a command sees it: progress with the remaining time, and at the end how to continue.
import { QuorateError, isQuorateError } from '@quorate/core'
import type { BasicKv } from '@quorate/kv'
import type { Source } from '../files/open-source.ts'
import { readRecords } from '../files/records.ts'
import type { ReadOptions } from '../files/records.ts'
import type { BadRecord } from '../files/source-record.ts'
import { CommandEnd } from '../../process/exit-codes.ts'
import type { Progress } from '../../output/progress.ts'
import { counted } from '../../output/report.ts'
import type { LeftOut } from './left-out.ts'
import { LoadFailure, loadRecords } from './load.ts'
import type { LoadOptions, LoadProgress } from './load.ts'

/** What a load works with. */
interface RunLoadOptions extends Omit<LoadOptions, 'onBad' | 'onLeftOut' | 'onProgress'> {
  /** The user's options for the file. */
  readonly read: ReadOptions
  /** Receives invalid records. Default: the first one ends the load. */
  readonly leftOut?: LeftOut | undefined
  /** Whether the store only previews the records. */
  readonly isDryRun: boolean
  /** Shows how far it is. */
  readonly progress: Progress
}

/**
 * Loads the records of a source.
 *
 * @throws CommandEnd and QuorateError, with the number of written records and how to continue
 */
export async function runLoad(
  store: Pick<BasicKv, 'put'>,
  source: Source,
  options: RunLoadOptions,
): Promise<LoadProgress> {
  const { read, leftOut, progress, signal } = options
  const outcome = (reached: LoadProgress): string =>
    options.isDryRun ? 'dry run: nothing was written' : howToGoOn(reached)
  const started = performance.now()
  const items = readRecords(source, { ...read, onLayout: (layout) => leftOut?.startWith(layout) })
  const stop = (): void => source.stop()
  signal?.addEventListener('abort', stop)
  try {
    const done = await loadRecords(store, items, {
      ...options,
      onBad: badRecords(source.name, leftOut !== undefined),
      onLeftOut: (record) => leftOut?.add(record),
      onProgress({ acknowledged }) {
        const text = (): string => {
          const rate = Math.round((1_000 * acknowledged) / (performance.now() - started))
          return `${acknowledged.toLocaleString('en')} records, ${rate.toLocaleString('en')} a second`
        }
        progress.update(text, source.size ? source.position / source.size : undefined)
      },
    })
    if (signal?.aborted !== true) return done
    throw interrupted(outcome(done))
  } catch (error) {
    if (!(error instanceof LoadFailure)) throw error
    const goOn = outcome(error.progress)
    throw signal?.aborted === true ? interrupted(goOn) : withProgress(error.cause, goOn)
  } finally {
    signal?.removeEventListener('abort', stop)
    progress.end()
  }
}

function interrupted(goOn: string): CommandEnd {
  return new CommandEnd('interrupted', `interrupted; ${goOn}`)
}

/** Ends the load at a bad record, unless those are skipped and others can be read after it. */
function badRecords(name: string, isSkipping: boolean): (record: BadRecord) => void {
  return ({ line, problem, isFatal }) => {
    if (isSkipping && !isFatal) return
    const help = isFatal ? '' : '; to load the others use --on-error skip'
    throw new CommandEnd('usage', `${name}, line ${line}: ${problem}${help}`)
  }
}

/** Why a load has ended, with how much had been written. */
function withProgress(cause: unknown, goOn: string): unknown {
  if (cause instanceof CommandEnd) return new CommandEnd(cause.exit, `${cause.message}; ${goOn}`)
  if (!isQuorateError(cause)) return cause
  const { code, message, retryable } = cause
  return new QuorateError(code, `${message}; ${goOn}`, { cause, retryable })
}

function howToGoOn({ acknowledged, next }: LoadProgress): string {
  const written = `${counted(acknowledged, 'record')} ${acknowledged === 1 ? 'was' : 'were'} written`
  return next === 1 ? written : `${written}; continue with --from ${next}`
}
