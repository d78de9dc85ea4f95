// The two time limits of a running script: on its time in Lua, and on its whole duration.
import type { Clock, Timer } from '@quorate/core'

/** Shares of the command timeout. The rest is left for the commit, which includes other commands of the batch. */
const LUA_SHARE = 0.5
const TOTAL_SHARE = 0.8

/** Calls `exceed` with the reason once a limit is reached, unless it is cancelled before. */
export class TimeLimit {
  readonly #clock: Clock
  readonly #total: Timer
  #lua: Timer
  /** When the time in Lua ends. Each wait postpones it. */
  #dueMs: number
  #waitingSinceMs: number | undefined

  constructor(clock: Clock, timeoutMs: number, exceed: (reason: string) => void) {
    const luaMs = Math.ceil(timeoutMs * LUA_SHARE)
    const totalMs = Math.ceil(timeoutMs * TOTAL_SHARE)
    const reason = `the script has exceeded its time limit of ${luaMs} ms in Lua, or ${totalMs} ms with its reads`
    const check = (): void => {
      const leftMs = this.#dueMs - (this.#waitingSinceMs ?? clock.now())
      if (leftMs > 0) this.#lua = clock.setTimer(leftMs, check)
      else exceed(reason)
    }
    this.#clock = clock
    this.#dueMs = clock.now() + luaMs
    this.#total = clock.setTimer(totalMs, () => exceed(reason))
    this.#lua = clock.setTimer(luaMs, check)
  }

  /** Runs a command of the script, which does not count as time in Lua. */
  async outsideLua<T>(call: () => Promise<T> | undefined): Promise<T | undefined> {
    const sinceMs = (this.#waitingSinceMs = this.#clock.now())
    const reply = await call()
    this.#dueMs += this.#clock.now() - sinceMs
    this.#waitingSinceMs = undefined
    return reply
  }

  cancel(): void {
    this.#lua.cancel()
    this.#total.cancel()
  }
}
