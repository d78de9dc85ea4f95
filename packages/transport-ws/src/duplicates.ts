// Handles two processes that claim the same host ID. When a peer restarts, the connection to its
// previous process may be dead but still look open. So before a new process may replace a
// connection, this host pings that connection. If a pong arrives, both processes are running, and
// the new process is refused as a duplicate.
//
// The first message of a handshake is called a hello. It contains a random `instance` that
// identifies the sender's process, and the ID of the sender's storage. The code calls the string
// form of `instance` a `run`.
import { QuorateError, type Clock, type NodeId } from '@quorate/core'
import type { Channel } from './channel.ts'
import type { Hello } from './wire.ts'

/**
 * How long this host waits for a pong on the existing connection. If none arrives, a new process is
 * allowed to replace the connection, provided that it has the same storage ID as the old process.
 */
const RESTART_WAIT_MS = 1_000
/**
 * A process that was refused as a duplicate remembers the refusal for this time plus the maximum
 * delay between two dials. The process therefore dials again before it forgets the refusal. If it
 * is still a duplicate, it is refused again.
 */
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
  /** When each peer last refused this process as a duplicate, keyed by the peer's `run`. */
  readonly #refusals = new Map<string, number>()

  constructor(clock: Clock, backoffMaxMs: number) {
    this.#refusalMs = backoffMaxMs + REFUSAL_MS
    this.#clock = clock
  }

  /**
   * Checks the hello of a process whose host ID is already connected through `channel`. Returns
   * normally if the process may replace that connection. This method does not wait for a pong. It
   * sends the ping and refuses the process. When the process dials again, the next call checks
   * whether the pong has arrived.
   *
   * A new process with a different storage ID is refused until the transport's liveness checks have
   * closed the existing connection. The old process might only be paused. If this host accepted the
   * new storage ID, it would refuse the old storage ID from then on.
   *
   * @throws QuorateError `UNAUTHORIZED` if the old process has responded to the ping, or `CONFLICT`
   *   if the old process might still respond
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

  /** Records that a peer has refused this process as a duplicate. */
  onRefused({ instance }: Hello): void {
    this.#refusals.set(instance.join(), this.#clock.now())
  }

  /**
   * Clears the recorded refusals. Call this method when a peer accepts this process, because that
   * shows that the other process with this host ID is gone.
   */
  onAccepted(): void {
    this.#refusals.clear()
  }

  /**
   * Keeps a duplicate process from connecting to further peers. If this process was recently
   * refused as a duplicate, it is allowed to complete handshakes only with the peers that refused
   * it. A different peer might accept it by mistake: a peer that has just restarted has no
   * connection to the original process, and so cannot detect the duplicate.
   *
   * @throws QuorateError `CONFLICT` if there are recent refusals and none came from this peer
   */
  checkOwnTurn({ instance }: Hello): void {
    for (const [run, atMs] of this.#refusals)
      if (this.#clock.now() - atMs >= this.#refusalMs) this.#refusals.delete(run)
    if (this.#refusals.size > 0 && !this.#refusals.has(instance.join()))
      throw new QuorateError('CONFLICT', 'another process with this ID is running')
  }
}

/**
 * Returns the reason for refusing a duplicate process. Do not change the text: the refused process
 * recognises the refusal by this exact text.
 */
export function alreadyConnected(id: NodeId): string {
  return `another process with the ID ${id} is already connected: give each host its own ID, or stop that process first`
}
