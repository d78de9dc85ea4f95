// lock: runs a program while this process has a lock, and ends the program where the lock is lost.
import type { Command } from 'commander'
import type { Lock } from '@quorate/kv'
import { shownKey } from '../../output/keys.ts'
import { CommandEnd } from '../../process/exit-codes.ts'
import { Job } from '../../process/job.ts'
import { untilInterrupted } from '../../process/until-stopped.ts'
import type { ClientOptions } from '../options/options.ts'
import { integer, withClient, withConnection } from '../options/options.ts'
import { withTuples } from '../options/tuples.ts'

interface LockCommandOptions extends ClientOptions {
  readonly ttl: number
  readonly wait?: number
  readonly foreground?: boolean
}

/** No other can have the lock for so long after its signal was aborted. */
const KILL_AFTER_MS = 200
/** After an interrupted program has ended, the lock is held this long for its subprocesses. */
const GRACE_MS = 5_000

export function addLock(program: Command): void {
  withClient(
    withTuples(program.command('lock'), 'name').description('run a program while holding a lock'),
  )
    .usage('[options] <name> -- <program> [arguments...]')
    .argument('<name>', 'the name of the lock')
    .argument('<program...>', 'what to run, after "--"')
    .option(
      '--ttl <ms>',
      'the lock expires this long after its last renewal',
      integer(1_000, 86_400_000),
      10_000,
    )
    .option(
      '--wait <ms>',
      'how long to wait for the lock; 0: do not wait (default: no limit)',
      integer(0, Number.MAX_SAFE_INTEGER),
    )
    .option(
      '--foreground',
      'let the program prompt on the terminal; its subprocesses are not stopped',
    )
    .addHelpText(
      'after',
      `
The program finds the fencing token of the lock in the variable QUORATE_LOCK_FENCE. This command ends with
its exit code, with 4 if the lock is held elsewhere, and with 6 if the lock was lost: the program then gets
SIGTERM, and SIGKILL a moment later.`,
    )
    .action(async (name: string, words: readonly string[], options: LockCommandOptions) => {
      // Not by throwing: the code is the program's own, and it has said itself what it means.
      process.exitCode = await withConnection(options, async (client) => {
        const interrupted = untilInterrupted('SIGHUP', 'SIGQUIT')
        const { signal } = interrupted
        try {
          const lock = await client
            .lock(name, { ttlMs: options.ttl, waitMs: options.wait, signal })
            .catch((error: unknown) => {
              throw signal.aborted ? new CommandEnd('interrupted') : error
            })
          if (lock === undefined)
            throw new CommandEnd('conflict', `others have the lock ${shownKey(name)}`)
          return await runWith(lock, words, signal, options.foreground === true)
        } finally {
          interrupted.forget()
        }
      })
    })
}

/** Runs a program as long as the lock lasts; resolves with its exit code. */
async function runWith(
  lock: Lock,
  command: readonly string[],
  interrupted: AbortSignal,
  isForeground: boolean,
): Promise<number> {
  await using held = lock
  if (interrupted.aborted) throw new CommandEnd('interrupted')
  using job = new Job(
    command,
    { ...process.env, QUORATE_LOCK_FENCE: String(held.fence) },
    isForeground,
  )
  const lost = held.signal
  let killing: Promise<void> | undefined
  const onLost = (): void => {
    job.signal('SIGTERM')
    killing = job.killAfter(KILL_AFTER_MS)
  }
  if (lost.aborted) onLost()
  lost.addEventListener('abort', onLost)
  interrupted.addEventListener('abort', () => job.signal('SIGTERM'))
  const code = await job.exited
  // A program that ends by itself may have started a daemon on purpose.
  if (!lost.aborted && (interrupted.aborted || job.wasKilled)) {
    if (!interrupted.aborted) job.signal('SIGTERM')
    await job.killAfter(GRACE_MS)
  }
  await killing
  if (lost.aborted) throw new CommandEnd('unavailable', (lost.reason as Error).message)
  return code
}
