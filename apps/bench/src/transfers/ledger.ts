// Random transfers in a closed loop, with the balance that each account must have afterwards.
import type { Random } from '@quorate/core'
import { timedLoop } from '../durable-puts/load.ts'
import type { LoopResult } from '../durable-puts/load.ts'
import type { Bank } from './banks.ts'

const OPENING_BALANCE = 1_000_000
const SETUP_CALLS = 250

/** A set of accounts in one store. */
export class Ledger {
  readonly #accounts: readonly { readonly key: string; balance: number }[]
  readonly #random: Random

  constructor(prefix: string, accounts: number, random: Random) {
    this.#accounts = Array.from({ length: accounts }, (_, at) => ({
      key: prefix + at,
      balance: OPENING_BALANCE,
    }))
    this.#random = random
  }

  open(bank: Bank): Promise<void> {
    return this.#forEach((key, balance) => bank.open(key, balance))
  }

  measure(bank: Bank, clients: number, seconds: number): Promise<LoopResult> {
    return timedLoop(() => this.#transfer(bank), clients, seconds)
  }

  /** Throws unless every balance, and so the total, matches the acknowledged transfers. */
  verify(bank: Bank): Promise<void> {
    return this.#forEach(async (key, expected) => {
      const balance = await bank.balance(key)
      if (balance !== expected) throw new Error(`${key} has ${balance} instead of ${expected}`)
    })
  }

  async #transfer(bank: Bank): Promise<void> {
    const { length } = this.#accounts
    const first = this.#random.below(length)
    const from = this.#accounts[first]!
    const to = this.#accounts[(first + 1 + this.#random.below(length - 1)) % length]!
    if (!(await bank.transfer(from.key, to.key)))
      throw new Error(`a transfer from ${from.key} was refused`)
    from.balance--
    to.balance++
  }

  async #forEach(visit: (key: string, balance: number) => Promise<unknown>): Promise<void> {
    for (let at = 0; at < this.#accounts.length; at += SETUP_CALLS) {
      await Promise.all(
        this.#accounts.slice(at, at + SETUP_CALLS).map(({ key, balance }) => visit(key, balance)),
      )
    }
  }
}
