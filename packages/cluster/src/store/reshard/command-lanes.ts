// Keeps the commands of one client in call order while a reshard moves keys to new shards. The
// reshard changes the routes, which map each key to its shard.
//
// The commands that the client has in flight to one shard form a lane. A command stays in its lane
// until the shard responds, because only that shard knows whether the command has run.
//
// A reshard seals an old shard, which from then on refuses all commands. When the client learns
// that a shard is sealed, the client closes that shard's lane. A closed lane holds back the refused
// commands, and also new commands for the same shard. Once no command is in flight to the old shard
// and newer routes are known, the held commands are sent to their new shards in call order. If each
// refused command were resent immediately, a later command could overtake an earlier command.
import { abortError, offAbort, onAbort } from '@quorate/core'
import type { CallOptions, ShardId, Unsubscribe } from '@quorate/core'
import { isMovedError } from '@quorate/runtime/internal'
import type { Layouts } from '../../routing/layouts.ts'
import { DEFAULT_TIMEOUT_MS } from '../../rpc/routed-call.ts'
import { leftMs, stillMoving } from './routes.ts'
import type { KeyRoutes } from './routes.ts'

type Send = (shard: ShardId, options: CallOptions) => Promise<unknown>

interface Command {
  readonly number: number
  readonly key: string
  /**
   * The key's shard according to the store's partitioner. The command goes to this shard as long as
   * the client knows of no reshard.
   */
  readonly firstShard: ShardId
  readonly options: CallOptions
  readonly untilMs: number
  readonly send: Send
  resolve(value: unknown): void
  reject(error: unknown): void
}

/** The commands that are in flight to one shard, or held back because that shard was sealed. */
interface Lane {
  readonly shard: ShardId
  /** The routes that were used for the lane's latest command. */
  layouts: Layouts | undefined
  pending: number
  /** The held commands, each with the function that removes its timer and abort listener. */
  readonly held: Map<Command, Unsubscribe>
  /**
   * The routes with which the refused commands were sent. These routes are outdated, so the lane
   * holds its commands until the client has learned routes that are not in this set.
   */
  readonly refused: Set<Layouts | undefined>
  isLearning: boolean
}

export class CommandLanes {
  readonly #routes: KeyRoutes
  readonly #open = new Map<ShardId, Lane>()
  /**
   * The closed lanes, oldest shard first. After several reshards, a key may have belonged to more
   * than one of their shards. A new command for that key must join the oldest matching lane,
   * because the key's earlier commands are held there.
   */
  #closed: readonly Lane[] = []
  #layouts: Layouts | undefined
  #count = 0

  constructor(routes: KeyRoutes) {
    this.#routes = routes
  }

  /** @param send - sends the command to the given shard, in the client's session with that shard */
  run(key: string, firstShard: ShardId, options: CallOptions, send: Send): Promise<unknown> {
    const untilMs = this.#routes.clock.now() + (options.timeoutMs ?? DEFAULT_TIMEOUT_MS)
    return new Promise((resolve, reject) => {
      const number = ++this.#count
      this.#dispatch({ number, key, firstShard, options, untilMs, send, resolve, reject }, options)
    })
  }

  #dispatch(command: Command, options: CallOptions): void {
    const layouts = this.#currentLayouts()
    for (const lane of this.#closed)
      if (shardOf(command, lane.layouts) === lane.shard) return this.#hold(lane, command)
    const shard = shardOf(command, layouts)
    const lane = this.#open.get(shard) ?? this.#newLane(shard)
    lane.layouts = layouts
    lane.pending++
    command.send(shard, options).then(
      (value) => {
        command.resolve(value)
        this.#leave(lane)
      },
      (error: unknown) => {
        if (isMovedError(error)) {
          lane.refused.add(layouts)
          this.#close(lane)
          this.#hold(lane, command)
        } else command.reject(error)
        this.#leave(lane)
      },
    )
  }

  /** Returns the current routes, after closing the lanes of shards that have been replaced. */
  #currentLayouts(): Layouts | undefined {
    const layouts = this.#routes.layouts()
    if (layouts === this.#layouts) return layouts
    this.#layouts = layouts
    for (const lane of this.#open.values()) {
      if (lane.pending === 0) this.#open.delete(lane.shard)
      else if (layouts?.serves(lane.shard) !== true) this.#close(lane)
    }
    return layouts
  }

  #newLane(shard: ShardId): Lane {
    const lane: Lane = {
      shard,
      layouts: undefined,
      pending: 0,
      held: new Map(),
      refused: new Set(),
      isLearning: false,
    }
    this.#open.set(shard, lane)
    return lane
  }

  #close(lane: Lane): void {
    if (this.#open.get(lane.shard) !== lane) return
    this.#open.delete(lane.shard)
    this.#closed = [...this.#closed, lane].sort((a, b) => a.shard - b.shard)
  }

  #hold(lane: Lane, command: Command): void {
    const { clock } = this.#routes
    const { signal, timeoutMs = DEFAULT_TIMEOUT_MS } = command.options
    const fail = (error: unknown): void => {
      lane.held.get(command)?.()
      lane.held.delete(command)
      command.reject(error)
    }
    const abort = (): void => fail(abortError(signal as AbortSignal, 'the command'))
    if (signal?.aborted === true) return abort()
    const timer = clock.setTimer(leftMs(clock, command.untilMs), () => fail(stillMoving(timeoutMs)))
    if (signal !== undefined) onAbort(signal, abort)
    lane.held.set(command, () => {
      timer.cancel()
      if (signal !== undefined) offAbort(signal, abort)
    })
  }

  #leave(lane: Lane): void {
    lane.pending--
    if (this.#closed.includes(lane)) this.#release(lane)
  }

  /**
   * Resends the held commands of a closed lane, provided that newer routes are known and no command
   * is in flight to the lane's shard.
   */
  #release(lane: Lane): void {
    if (lane.held.size > 0 && lane.refused.has(this.#routes.layouts()))
      return void this.#learn(lane)
    if (lane.pending > 0) return
    this.#closed = this.#closed.filter((other) => other !== lane)
    for (const command of takeHeld(lane)) {
      const timeoutMs = leftMs(this.#routes.clock, command.untilMs)
      this.#dispatch(command, { ...command.options, timeoutMs })
    }
  }

  async #learn(lane: Lane): Promise<void> {
    if (lane.isLearning) return
    lane.isLearning = true
    try {
      await this.#routes.relearn()
    } catch (error) {
      for (const command of takeHeld(lane)) command.reject(error)
    }
    lane.isLearning = false
    this.#release(lane)
  }
}

function shardOf({ key, firstShard }: Command, layouts: Layouts | undefined): ShardId {
  return layouts?.shardOf(key) ?? firstShard
}

/** Removes the held commands from a lane, and returns them in call order. */
function takeHeld({ held }: Lane): Command[] {
  const commands = [...held.keys()].sort((a, b) => a.number - b.number)
  for (const end of held.values()) end()
  held.clear()
  return commands
}
