// A bank on three replicas of SQLite, which continues after one of them has stopped.
import { setTimeout } from 'node:timers/promises'
import { isQuorateError } from '@quorate/core'
import { createHost } from '@quorate/runtime'
import { memoryStorage } from '@quorate/storage-memory'
import { memoryNetwork } from '@quorate/transport-memory'
import { consensus, members } from '../support/cluster.ts'
import { schema, statements } from './bank.ts'
import type { Outcome, SqliteMachine } from './sqlite-machine.ts'
import { sqliteMachine } from './sqlite-machine.ts'

type Bank = ReturnType<SqliteMachine<keyof typeof statements>['on']>
const viaLeader = { forward: true }
const network = memoryNetwork()

async function start(id: string): Promise<Bank & AsyncDisposable> {
  const host = await createHost({
    id,
    transport: network.transport(),
    storage: memoryStorage(),
    drainTimeoutMs: 100,
  })
  const stateMachine = await sqliteMachine(schema, statements)
  const replica = await host.createReplica({
    group: 'bank',
    consensus,
    stateMachine,
    members: { voters: members },
  })
  return Object.assign(stateMachine.on(replica), {
    [Symbol.asyncDispose]: () => host.close().then(() => stateMachine[Symbol.dispose]()),
  })
}

/** Repeats an idempotent call across elections, and prints its outcome. */
async function show(label: string, call: () => Promise<Outcome>): Promise<void> {
  for (;;) {
    try {
      return console.log(`${label}: ${JSON.stringify(await call())}`)
    } catch (error) {
      if (
        !isQuorateError(error) ||
        !(error.retryable || ['OUTCOME_UNKNOWN', 'TIMEOUT'].includes(error.code))
      )
        throw error
      await setTimeout(50)
    }
  }
}

await using a = await start('a')
await using b = await start('b')
await using c = await start('c')

await show('open on a', () =>
  a.propose(
    [
      ['open', 'ada', 100],
      ['open', 'bob', 0],
    ],
    viaLeader,
  ),
)
await a.replica.close()
await show('pay 30 on b', () => b.propose([['transfer', 't1', 'ada', 'bob', 30]], viaLeader))
await show('pay 80 on b', () => b.propose([['transfer', 't2', 'ada', 'bob', 80]], viaLeader))
await show('read on c', () => c.query(['balances']))
