// A helper that outlasts the wait fails its transaction in every kind of store, and no option changes that.
import { sleep } from '@quorate/core/internal'
import { describe, expect, onTestFinished, test } from 'vitest'
import { connect, serveKv } from '../../src/index.ts'
import type { AtomicallyOptions, KvView } from '../../src/index.ts'
import { openBank } from '../support/bank.ts'
import { MachineEngine } from '../support/machine-engine.ts'

type Form = 'createKv' | 'connect' | 'engineStore'

/** Opens a store with the option. `outcome` runs a transaction whose helper outlasts the wait. */
async function open(form: Form, strictHelpers?: true) {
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

describe.each<Form>(['createKv', 'connect', 'engineStore'])('a store of %s', (form) => {
  test.each([undefined, true as const])(
    'refuses a slow helper with strictHelpers %s',
    async (option) => {
      const { store, outcome } = await open(form, option)
      expect(await outcome(store)).toEqual(REFUSED)
      expect(await outcome(store.at('a/').at('b/'), { strictHelpers: option })).toEqual(REFUSED)
    },
  )

  test('refuses strictHelpers: false, also in a call', async () => {
    const refusal = {
      code: 'INVALID_OPTIONS',
      message: expect.stringContaining('await every helper'),
    }
    await expect(open(form, false as never)).rejects.toMatchObject(refusal)
    const { store } = await open(form)
    const call = async (): Promise<void> =>
      store.atomically(() => {}, { strictHelpers: false as never })
    await expect(call()).rejects.toMatchObject(refusal)
  })
})
