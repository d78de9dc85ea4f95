// A host process with keys, topics, blobs and the example store, which `quorate serve` cannot run. It takes its
// options as JSON, exits like that command, and makes the service calls that its parent sends.
import { isQuorateError } from '@quorate/core'
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import type { StoreOptions } from 'quorate'
import { openStore } from 'quorate'
import { openCounters } from '../../../../examples/sharded-counters/store.ts'
import type { Algorithm } from './driver.ts'
import { EXIT, isRefusal } from './exits.ts'
import type { Services } from './services.ts'
import { BLOCK_BYTES, invoke, servicesOf } from './services.ts'

function exit(error: unknown): never {
  process.stderr.write(`${String(error)}\n`)
  if (isQuorateError(error, 'UNAVAILABLE')) process.exit(EXIT.unavailable)
  process.exit(isRefusal(error) ? EXIT.config : 1)
}

process.on('disconnect', () => process.exit())
const options = JSON.parse(process.argv[2] ?? '') as Omit<StoreOptions, 'consensus'> & {
  consensus: Algorithm
}
const store = await openStore({
  ...options,
  consensus: { raft, paxos }[options.consensus](),
  topics: true,
  blobs: { blockBytes: BLOCK_BYTES },
  http: true,
}).catch(exit)
store.kv.identity.refused.then(exit, exit)
const counters = openCounters(store.kv.cluster)
const services = servicesOf(store.topics, store.blobs, counters)
process.on('message', ([id, name, args]: [number, keyof Services, unknown[]]) => {
  invoke(services, name, args).then(
    (result) => process.send?.({ id, result }),
    (error: unknown) =>
      isQuorateError(error)
        ? process.send?.({ id, code: error.code, result: error.message })
        : exit(error),
  )
})
process.stdout.write('running\n')
