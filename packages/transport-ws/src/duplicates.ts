// Decides whether a new process of a peer may replace the connection of the previous one. After a restart, that
// connection may be half open. If it still responds, two processes have one ID, and the connected one stays.
import { QuorateError, type Clock, type NodeId } from '@quorate/core'
import type { Channel } from './channel.ts'
import type { Hello } from './wire.ts'

/** How long a process that has restarted on its disk waits for the previous connection to answer a ping. */
const RESTART_WAIT_MS = 1_000
/** How long a refusal is remembered beyond the maximum backoff. By then, the refused process has dialed again. */
const REFUSAL_MS = 2_000

/** The latest ping sent on an existing connection because a new process claimed the same ID. */
interface Challenge {
  readonly run: string
  readonly bytesRead: number
  readonly atMs: number
}

export class Duplicates {
  readonly #clock: Clock
  readonly #refusalMs: number
  readonly #challenges = new WeakMap<Channel, Challenge>()
  /** When this process was last refused as a duplicate, by the run of the refusing peer. */
  readonly #refusals = new Map<string, number>()

  constructor(clock: Clock, backoffMaxMs: number) {
    this.#refusalMs = backoffMaxMs + REFUSAL_MS
    this.#clock = clock
  }

  /**
   * Checks a hello whose ID is already connected through `channel`. A refused peer dials again.
   *
   * Accepting a process with a different disk would permanently retire the connected disk. Such a process must therefore
   * wait until the liveness checks have closed the connection, so that a host that is only paused is not replaced.
   *
   * @throws QuorateError `UNAUTHORIZED` if the connected process has responded, `CONFLICT` if it may still respond
   */
  check(channel: Channel, hello: Hello): void {
    const [run, connected] = [hello.instance.join(), channel.peer.hello]
    if (run === connected.instance.join()) return
    const [last, nowMs, { bytesRead }] = [this.#challenges.get(channel), this.#clock.now(), channel]
    if (last?.bytesRead !== bytesRead) {
      this.#challenges.set(channel, { run, bytesRead, atMs: nowMs })
      channel.ping()
      if (last?.run === run) throw new QuorateError('UNAUTHORIZED', alreadyConnected(hello.from))
    } else if (hello.store === connected.store && nowMs - last.atMs >= RESTART_WAIT_MS) return
    throw new QuorateError('CONFLICT', 'an earlier process with this ID is still connected')
  }

  /** A peer has refused this process as a duplicate. */
  onRefused({ instance }: Hello): void {
    this.#refusals.set(instance.join(), this.#clock.now())
  }

  /** A peer has accepted this process, so the other process with this ID is gone. */
  onAccepted(): void {
    this.#refusals.clear()
  }

  /**
   * While this process is being refused as a duplicate, allows handshakes only with the peers that refused it. A peer that
   * has just restarted has no connection to the original process, and would accept the duplicate.
   *
   * @throws QuorateError `CONFLICT` for another peer
   */
  checkOwnTurn({ instance }: Hello): void {
    for (const [run, atMs] of this.#refusals)
      if (this.#clock.now() - atMs >= this.#refusalMs) this.#refusals.delete(run)
    if (this.#refusals.size > 0 && !this.#refusals.has(instance.join()))
      throw new QuorateError('CONFLICT', 'another process with this ID is running')
  }
}

/** Part of the protocol: the refused host recognises this text. */
export function alreadyConnected(id: NodeId): string {
  return `another process with the ID ${id} is already connected: give each host its own ID, or stop that process first`
}
