// Subscriptions to the state and the leadership of a `replicate` group. A value is computed when the reader asks for
// it, so a slow reader skips values and nothing is queued.
import { offAbort, onAbort } from '@quorate/core'
import type { AbortOptions, Epoch, NodeId, QuorateError, Unsubscribe } from '@quorate/core'
import { checkSignal } from '@quorate/core/internal'
import type { RemovalWatch } from './removal-watch.ts'
import type { HostedReplica } from '../replica/hosted-replica.ts'
import { ignore, withEarlyReturn } from '../time/waiting.ts'
import { includingProvisional } from '../replica/leadership-listener.ts'

/** Who leads a group, as far as this host knows. */
export interface Leadership {
  /** The leader's host; `undefined` during an election. */
  readonly leader: NodeId | undefined
  /**
   * Whether this host leads. A leader that was paused or cut off learns late that it was replaced.
   * A new leader may still be applying earlier commands: default reads wait for them, but `local` reads do not.
   *
   * After a fast failover, the successor serves commands at once. It reports itself as the leader
   * once its predecessor has responded, or after an election timeout, when a predecessor that is merely
   * cut off has stepped down. {@link WatchLeaderOptions.provisional} skips that wait.
   */
  readonly isLeader: boolean
  /** The term in Raft, the ballot in Paxos. Not a fencing token: ballots are unique only within one membership. */
  readonly epoch: Epoch
  /** Aborts when this value is outdated or the subscription ends. Pass it to the leader's work. */
  readonly signal: AbortSignal
}

/** Options of {@link GroupMethods.watchLeader}. */
export interface WatchLeaderOptions extends AbortOptions {
  /**
   * Reports a successor at once after a fast failover, without waiting until its predecessor must have stepped down.
   *
   * Two hosts can then be told that they lead for over an election timeout, so protect the leader's work with a fencing token.
   *
   * @defaultValue `false`
   */
  readonly provisional?: boolean | undefined
}

/** What one subscription observes. */
export interface Source<T> {
  /** Calls `changed` whenever the value may have changed. */
  listen(changed: () => void): Unsubscribe
  /** The current value. It is skipped if the previous value had the same identity. */
  read(ended: AbortSignal): Promise<{ readonly value: T; readonly identity: unknown }>
}

/** Subscribes at the first `next`, until the reader leaves or one of the signals aborts. Throws if the replica fails or is removed. */
export function subscribe<T>(
  replica: HostedReplica,
  removal: RemovalWatch,
  closed: AbortSignal,
  source: Source<T>,
  { signal }: AbortOptions,
): AsyncIterableIterator<T> {
  checkSignal(signal)
  const ended = new AbortController()
  const end = (): void => ended.abort()
  const whenEnded = (cleanup: () => void): void => onAbort(ended.signal, cleanup)

  async function* values(): AsyncGenerator<T, void> {
    let [isStale, wake] = [true, ignore]
    let previous: { readonly identity: unknown } | undefined
    let removed: QuorateError | undefined
    const changed = (): void => {
      isStale = true
      wake()
    }
    const signals = signal === undefined ? [closed] : [closed, signal]
    whenEnded(source.listen(changed))
    whenEnded(changed)
    whenEnded(
      removal.listen((error) => {
        removed = error
        end()
      }),
    )
    for (const each of signals) {
      onAbort(each, end)
      whenEnded(() => offAbort(each, end))
    }
    if (signals.some(({ aborted }) => aborted)) end()
    try {
      while (!ended.signal.aborted) {
        isStale = false
        const current = await source.read(ended.signal)
        const isNew = previous === undefined || current.identity !== previous.identity
        previous = current
        if (isNew && !ended.signal.aborted) yield current.value
        if (!isStale) await new Promise<void>((resolve) => (wake = resolve))
      }
    } catch (error) {
      if (!ended.signal.aborted && replica.status === 'open') throw error
    } finally {
      end()
    }
    if (replica.failure !== undefined) throw replica.failure
    if (removed !== undefined) throw removed
  }

  return withEarlyReturn(values(), end)
}

/** The leadership of a replica. Each value is aborted at once, also while its reader is busy. */
export function leadershipSource(replica: HostedReplica, provisional: boolean): Source<Leadership> {
  let outdated = new AbortController()
  return {
    listen(changed) {
      const outdate = (): void => {
        outdated.abort()
        outdated = new AbortController()
        changed()
      }
      const stops = [
        replica.on('leadership', provisional ? includingProvisional(outdate) : outdate),
        replica.keepAwake(),
      ]
      return () => {
        for (const stop of stops) stop()
        outdated.abort()
      }
    },
    read() {
      const { role, leader, epoch, isProvisional = false } = replica.consensus()
      const waits = isProvisional && !provisional
      const value = {
        leader: waits ? undefined : leader,
        isLeader: role === 'leader' && !waits,
        epoch,
        signal: outdated.signal,
      }
      return Promise.resolve({ value, identity: outdated })
    },
  }
}
