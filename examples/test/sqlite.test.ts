// Replicas of SQLite give the same results, whether or not they have taken or restored a snapshot.
import { Readable } from 'node:stream'
import type { StateMachine } from '@quorate/core'
import { decode, encode } from '@quorate/core'
import { jsonCodec } from '@quorate/runtime'
import { expect, it } from 'vitest'
import { schema, statements } from '../sqlite/bank.ts'
import { sqliteMachine } from '../sqlite/sqlite-machine.ts'

const json = jsonCodec<unknown>()
const refusal = (text: string): unknown => ({ error: expect.stringContaining(text) })

async function apply(machine: StateMachine, ...calls: unknown[][]): Promise<unknown> {
  return decode(json, (await machine.apply([{ index: 1, payload: encode(json, calls) }]))[0]!)
}

async function query(machine: StateMachine, ...call: unknown[]): Promise<unknown> {
  return decode(json, await machine.query(encode(json, call)))
}

it('keeps data, constraints and atomicity across a snapshot', async () => {
  using leader = await sqliteMachine(schema, statements)
  using follower = await sqliteMachine(schema, statements)
  const odd = "x'); DROP TABLE accounts; --"
  await apply(leader, ['open', 'ada', 100], ['open', odd, 0])
  await apply(follower, ['open', 'stale', 1])
  const snapshot = leader.snapshot()
  await apply(leader, ['transfer', 't1', 'ada', odd, 30])
  await follower.restore(Readable.from(snapshot))
  expect(await query(follower, 'balances')).toEqual({
    rows: [
      ['ada', 100],
      [odd, 0],
    ],
  })
  for (const machine of [leader, follower]) {
    await apply(machine, ['transfer', 't1', 'ada', odd, 30])
    expect(await apply(machine, ['open', 'eve', 1], ['transfer', 't2', 'ada', 'none', 1])).toEqual(
      refusal('FOREIGN KEY'),
    )
    expect(await apply(machine, ['open', 'eve', 'much'])).toEqual(refusal('cannot store'))
    expect(await apply(machine, ['open', 'eve', 1, 2])).toEqual(refusal('out of range'))
    expect(await apply(machine, ['toString'])).toEqual(refusal('unknown statement'))
    expect(await query(machine, 'open', 'eve', 1)).toEqual(refusal('readonly'))
    expect(await query(machine, 'balances')).toEqual({
      rows: [
        ['ada', 70],
        [odd, 30],
      ],
    })
  }
})
