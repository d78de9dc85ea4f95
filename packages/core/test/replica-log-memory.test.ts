// The limit of the log cache against the memory that its entries really take.
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { expect, test } from 'vitest'
import { replicaLog } from '../src/internal.ts'
import { defaultLimits } from '../src/index.ts'

setFlagsFromString('--expose-gc')
const collect = runInNewContext('gc') as () => void

function heapBytes(): number {
  collect()
  return process.memoryUsage().heapUsed
}

test('a log cache of small applied entries takes no more heap than its limit', () => {
  const bytesMax = defaultLimits.logWindowBytesMax
  const log = replicaLog(1, 0, [], [], bytesMax)
  const before = heapBytes()
  for (let index = 1; index <= 100_000; index++) {
    // As on a follower that receives one entry per message.
    const payload = new Uint8Array(new ArrayBuffer(32))
    log.append([{ index, epoch: 1, kind: 'command', payload }])
    log.persisting(index)
    log.persisted(index)
    log.trim(index)
  }
  expect(heapBytes() - before).toBeLessThan(bytesMax)
  expect(log.lastIndex - log.windowFirst).toBeGreaterThan(20_000)
})
