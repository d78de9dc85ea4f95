// A store whose commands move amounts between the accounts of a hash tag. Each account lists what each transfer has added to it.
import { ApplicationError, defineStore, withTasks } from '@quorate/cluster'
import { REFUSED } from './item-store.ts'

/**
 * - `plain`: pays `to`.
 * - `chain`: pays `via`, which pays `to` from within that call.
 * - `caller throws`, `callee throws`: the transfer is refused after both accounts have changed.
 * - `caught`: `via` pays `to`, starts a timer and a task, and throws. The caller catches the error and pays `to` itself.
 * - `timer`, `task`: pays `to`, which later passes the amount on to `via`.
 */
export const PLANS = [
  'plain',
  'chain',
  'caller throws',
  'callee throws',
  'caught',
  'timer',
  'task',
] as const

export interface Transfer {
  readonly id: string
  readonly plan: (typeof PLANS)[number]
  readonly from: string
  readonly to: string
  readonly via: string
  readonly cents: number
}

export interface Account {
  balance: number
  legs: Record<string, number>
}

function book(account: Account, id: string, cents: number): void {
  account.balance += cents
  account.legs[id] = (account.legs[id] ?? 0) + cents
}

/** The plain transfer that the timer or task of `transfer` makes. */
export function sequelOf({ id, from, to, via, cents }: Transfer): Transfer {
  return { id: `${id}+`, plan: 'plain', from: to, to: via, via: from, cents }
}

/** Version 2 renames a field, so a call must migrate the other record first. */
export function accountStore(version: 1 | 2, sleep: (ms: number) => Promise<void>) {
  type State = Record<string, Account>
  const field = `account${version}`
  const rename = (state: State): void => {
    state['account2'] = state['account1']!
    delete state['account1']
  }
  const perKey: State = { [field]: { balance: 0, legs: {} } }
  const definition = defineStore({
    name: 'accounts',
    shards: 2,
    version,
    migrations: version === 1 ? {} : { 2: rename },
    snapshots: { everyEntries: 40, keepEntries: 5 },
    perKey,
    indexes: { byBalance: [`${field}.balance`] } as never,
    commands: {
      send(state, transfer: Transfer): void {
        const { id, plan, to, via, cents } = transfer
        // The caller changes both before and after its calls.
        book(state[field]!, id, -1)
        if (plan === 'caught') {
          try {
            this.call(via).relay(transfer)
          } catch (error) {
            if ((error as Error).message !== REFUSED) throw error
          }
        }
        if (plan === 'chain') this.call(via).relay(transfer)
        else this.call(to).receive(transfer)
        book(state[field]!, id, 1 - cents)
        if (plan === 'caller throws') throw new ApplicationError(REFUSED)
      },
      relay(state, transfer: Transfer): void {
        const { id, plan, to } = transfer
        book(state[field]!, id, 1)
        this.call(to).receive(transfer)
        book(state[field]!, id, -1)
        if (plan !== 'caught') return
        this.schedule(id, 10, 'forge', id)
        this.task('wait', [id], { done: 'forge' })
        throw new ApplicationError(REFUSED)
      },
      receive(state, transfer: Transfer): void {
        const { id, plan, cents } = transfer
        book(state[field]!, id, cents)
        if (plan === 'timer') this.schedule(id, cents, 'send', sequelOf(transfer))
        if (plan === 'task') this.task('wait', [sequelOf(transfer)], { done: 'pass' })
        if (plan === 'callee throws') throw new ApplicationError(REFUSED)
      },
      pass(state, transfer: Transfer): void {
        book(state[field]!, transfer.id, -transfer.cents)
        this.call(transfer.to).receive(transfer)
      },
      /** Runs only if a timer or task has survived the rollback of its command. */
      forge: (state, id: string): void => book(state[field]!, `forged ${id}`, 1),
      /** Reads the accounts at one moment. The first key is this record's. */
      audit(state, keys: string[]): Account[] {
        return [state[field]!, ...keys.slice(1).map((key) => this.call(key).show())]
      },
    },
    queries: { show: (state): Account => state[field]! },
  })
  return withTasks(definition, { wait: (result: unknown) => sleep(50).then(() => result) })
}
