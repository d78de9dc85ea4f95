// The two time limits of a running script: on its time in Lua, and on its whole duration.
import type { Clock, Timer } from '@quorate/core'

/** Shares of the command timeout. The rest is left for the commit, which includes other commands of the batch. */
const LUA_SHARE = 0.5
const TOTAL_SHARE = 0.8

/** Calls `exceed` with the reason once a limit is reached, unless it is cancelled before. */
export class TimeLimit {
  readonly #clock: Clock
  readonly #total: Timer
  readonly #exceed: () => void
  #lua: Timer
  #leftMs: number
  #resumedMs: number

  constructor(clock: Clock, timeoutMs: number, exceed: (reason: string) => void) {
    const luaMs = Math.ceil(timeoutMs * LUA_SHARE)
    const totalMs = Math.ceil(timeoutMs * TOTAL_SHARE)
    const reason = `the script has exceeded its time limit of ${luaMs} ms in Lua, or ${totalMs} ms with its reads`
    this.#clock = clock
    this.#exceed = () => exceed(reason)
    this.#leftMs = luaMs
    this.#resumedMs = clock.now()
    this.#lua = clock.setTimer(luaMs, this.#exceed)
    this.#total = clock.setTimer(totalMs, this.#exceed)
  }

  /** Runs a command of the script, which does not count as time in Lua. */
  async outsideLua<T>(call: () => Promise<T> | undefined): Promise<T | undefined> {
    this.#lua.cancel()
    this.#leftMs -= this.#clock.now() - this.#resumedMs
    const reply = await call()
    this.#resumedMs = this.#clock.now()
    this.#lua = this.#clock.setTimer(Math.max(0, this.#leftMs), this.#exceed)
    return reply
  }

  cancel(): void {
    this.#lua.cancel()
    this.#total.cancel()
  }
}
