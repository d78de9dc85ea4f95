// Makes concurrent transfers between the accounts of a few hash tags, and audits each tag at single moments.
import type { Random } from '@quorate/core'
import { assert } from 'vitest'
import { checkAudit, hasSequel, isRefused, pendingOf } from './account-model.ts'
import type { Audit } from './account-model.ts'
import { PLANS, sequelOf } from './account-store.ts'
import type { Account, Transfer } from './account-store.ts'
import { codeOf, pick, shuffled } from './draws.ts'
import type { Count } from './draws.ts'
import { REFUSED } from './item-store.ts'
import { PATIENT, collect } from './model-hosts.ts'
import type { Clients, ModelHosts, Ranges } from './model-hosts.ts'

const BANKS = ['{north}', '{south}', '{west}'].map((tag) =>
  [0, 1, 2, 3].map((at) => `${tag}/${at}`),
)

export class AccountLoad {
  /** The transfers that must be stored. A restore replaces the list with that of its backup. */
  acknowledged: Transfer[] = []
  readonly #transfers = new Map<string, Transfer>()
  readonly #hosts: ModelHosts
  readonly #client: Clients['accounts']
  readonly #random: Random
  readonly #count: Count

  constructor(hosts: ModelHosts, client: Clients['accounts'], random: Random, count: Count) {
    this.#hosts = hosts
    this.#client = client
    this.#random = random
    this.#count = count
  }

  /** The transfers start together, so that one batch has commands that commit and commands that roll back. */
  async transfer(): Promise<void> {
    const bank = pick(this.#random, BANKS)
    await Promise.all(Array.from({ length: 1 + this.#random.below(4) }, () => this.#send(bank)))
  }

  async audit(): Promise<void> {
    await this.#audit(pick(this.#random, BANKS))
  }

  /** Waits for the timers and tasks, and then compares the index of the balances with the records. */
  async settle(): Promise<void> {
    await this.#hosts.until('the timers and tasks of the transfers', async () => {
      const audits = await Promise.all(BANKS.map((bank) => this.#audit(bank)))
      return audits.every((audit) => audit && pendingOf(audit, this.#transfers).length === 0)
    })
    const stored = await collect(this.#client.each(PATIENT).show())
    const listed = await this.#hosts.on('a', ({ accounts }) => {
      const options = { index: 'byBalance', where: {}, ...PATIENT }
      return collect((accounts as unknown as Ranges<Account>).each(options)['show']!())
    })
    const expected = stored.toSorted(([, one], [, other]) => one.balance - other.balance)
    assert.deepEqual(listed, expected, 'the index of the balances')
  }

  async #send(bank: readonly string[]): Promise<void> {
    const random = this.#random
    const [from, to, via] = shuffled(random, bank) as [string, string, string]
    const [id, plan] = [`t${this.#transfers.size}`, pick(random, PLANS)]
    const transfer: Transfer = { id, plan, from, to, via, cents: 1 + random.below(1_000) }
    for (const one of hasSequel(transfer) ? [transfer, sequelOf(transfer)] : [transfer])
      this.#transfers.set(one.id, one)
    try {
      await this.#client.key(from, PATIENT).send(transfer)
      assert.isFalse(isRefused(transfer), `${id} threw, and was acknowledged`)
      this.acknowledged.push(transfer)
    } catch (error) {
      if (codeOf(error) === 'OUTCOME_UNKNOWN') return this.#count('unknown outcome')
      if (!isRefused(transfer) || (error as Error).message !== REFUSED) throw error
    }
    this.#count(plan)
  }

  /** Resolves with `undefined` if the response is lost. */
  async #audit(bank: readonly string[]): Promise<Audit | undefined> {
    const [keys, required] = [shuffled(this.#random, bank), [...this.acknowledged]]
    let accounts: readonly Account[]
    try {
      accounts = await this.#client.key(keys[0]!, PATIENT).audit(keys)
    } catch (error) {
      if (codeOf(error) === 'OUTCOME_UNKNOWN') return undefined
      throw error
    }
    const audit = new Map(keys.map((key, at) => [key, accounts[at]!]))
    checkAudit(audit, this.#transfers, required)
    this.#count('audit')
    return audit
  }
}
