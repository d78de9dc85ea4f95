// A fake host whose peers report configurable clock offsets.
import { ByteWriter, QuorateError, silentLogger } from '../../../../packages/core/src/index.ts'
import type { NodeId } from '../../../../packages/core/src/index.ts'
import { sleep } from '../../../../packages/core/src/internal.ts'
import { prometheusMetrics } from '../../../../packages/runtime/src/index.ts'
import type { Host } from '../../../../packages/runtime/src/index.ts'
import { ClusterTime } from '../../../../packages/cluster/src/time/cluster-time.ts'
import { ManualClock } from '../time/manual-clock.ts'

export const EPOCH = 1_700_000_000_000

/** Host a and its peers. `ahead` has the clock offset of each peer, or `undefined` if it does not respond. */
export function hostWithPeers(ahead: Record<NodeId, number | undefined>, ownMs = 0) {
  const clock = new ManualClock()
  clock.suspendedMs = EPOCH + ownMs
  const metrics = prometheusMetrics()
  const lines: string[] = []
  const polled: NodeId[] = []
  const latency = { requestMs: 0, responseMs: 0 }
  const handlers = new Set<unknown>()
  const register = (_: string, handler: unknown): (() => void) => {
    handlers.add(handler)
    return () => void handlers.delete(handler)
  }
  const call = async (
    id: NodeId,
    _: string,
    __: unknown,
    { timeoutMs = 0 },
  ): Promise<Uint8Array> => {
    polled.push(id)
    const aheadMs = ahead[id]
    await sleep(clock, aheadMs === undefined ? timeoutMs : latency.requestMs)
    if (aheadMs === undefined) throw new QuorateError('OUTCOME_UNKNOWN', 'no response')
    const writer = new ByteWriter()
    writer.uint8(1)
    writer.uint53(EPOCH + clock.time + aheadMs)
    writer.uint53(0)
    await sleep(clock, latency.responseMs)
    return writer.finish()
  }
  const logger = { ...silentLogger, warn: () => lines.push('warn'), info: () => lines.push('info') }
  const host = {
    id: 'a',
    clock,
    metrics,
    logger,
    on: register,
    serve: register,
    reachable: () => true,
    call,
  }
  const hosts = (): NodeId[] => ['a', ...Object.keys(ahead)]
  const start = (): ClusterTime =>
    new ClusterTime({ host: host as unknown as Host, store: 's', service: 't', hosts })
  const errorOf = (time: ClusterTime): number => (time.now() as number) - EPOCH - clock.time
  return { clock, metrics, lines, polled, latency, handlers, start, errorOf }
}
