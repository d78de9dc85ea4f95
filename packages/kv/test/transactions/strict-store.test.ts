// `strictHelpers` as an option of a store or client: its views inherit it, and a call overrides it.
import { sleep } from '@quorate/core/internal'
import { describe, expect, onTestFinished, test } from 'vitest'
import { connect, serveKv } from '../../src/index.ts'
import type { AtomicallyOptions, KvView } from '../../src/index.ts'
import { openBank } from '../support/bank.ts'
import { MachineEngine } from '../support/machine-engine.ts'

type Form = 'createKv' | 'connect' | 'engineStore'

/** Opens a store with the option. `outcome` runs a transaction whose helper outlasts the wait. */
async function open(form: Form, strictHelpers: boolean | undefined) {
  const { fleet, kv } = await openBank('a', form === 'createKv' ? { strictHelpers } : {})
  const { clock, network } = fleet
  let store: KvView = kv
  if (form === 'engineStore') store = new MachineEngine().store({ clock, strictHelpers })
  if (form === 'connect') {
    const server = await fleet.run(serveKv({ kv, listener: network.listener('client:a') }))
    onTestFinished(() => fleet.run(server.close()))
    const options = { addresses: ['client:a'], dialer: network.dialer(), clock, strictHelpers }
    const client = await fleet.run(connect(options))
    onTestFinished(() => fleet.run(client.close()))
    store = client
  }
  async function outcome(view: KvView, options?: AtomicallyOptions): Promise<unknown> {
    await fleet.run(view.delete('written'))
    const transaction = view.atomically((tx) => {
      tx.put('written', 'yes')
      void tx.get('other').then(() => sleep(clock, 3_000))
    }, options)
    const reason = await fleet.run(
      transaction.catch((error: { details: { reason: string } }) => error.details.reason),
    )
    return { reason, isWritten: (await fleet.run(view.get('written'))) !== undefined }
  }
  return { store, outcome }
}

const REFUSED = { reason: 'missing-await', isWritten: false }
const COMMITTED = { reason: undefined, isWritten: true }

describe.each<Form>(['createKv', 'connect', 'engineStore'])('strictHelpers of %s', (form) => {
  test('applies to the store and its views, unless a call turns it off', async () => {
    const { store, outcome } = await open(form, true)
    expect(await outcome(store)).toEqual(REFUSED)
    expect(await outcome(store.at('a/').at('b/'), { strictHelpers: undefined })).toEqual(REFUSED)
    expect(await outcome(store, { strictHelpers: false })).toEqual(COMMITTED)
  })

  test('is off by default, unless a call turns it on', async () => {
    const { store, outcome } = await open(form, undefined)
    expect(await outcome(store)).toEqual(COMMITTED)
    expect(await outcome(store, { strictHelpers: true })).toEqual(REFUSED)
  })

  test('must be a boolean', async () => {
    await expect(open(form, 'true' as never)).rejects.toMatchObject({
      code: 'INVALID_OPTIONS',
      message: expect.stringContaining('strictHelpers must be true or false'),
    })
  })
})
