// Cuts, delays, loses, repeats and reorders the frames of a real transport before they are sent.
import type { NodeId, Transport } from '@quorate/core'
import type { NetworkFaults } from '@quorate/sim'
import { NETWORKS } from '../engine/commands.ts'
import type { Conditions } from './protocol.ts'

/**
 * Replaces the `send` of a transport.
 *
 * @param onFrame - called for each frame with its added delay, or `undefined` if it is lost
 */
export function injectFaults(
  transport: Transport,
  conditions: () => Conditions,
  onFrame: (to: NodeId, delayMs: number | undefined) => void,
): void {
  const send = transport.send.bind(transport)
  /** The delayed frames of each link that keep their order. Each timer sends the oldest one. */
  const queues = new Map<NodeId, (() => void)[]>()
  transport.send = (to, frame, lane) => {
    const { blocked, network } = conditions()
    const faults: Partial<NetworkFaults> = NETWORKS[network]
    const { loss = 0, duplication = 0, delayMinMs = 0, delayMeanMs = 0, reorder = false } = faults
    const isLost = blocked.includes(to) || Math.random() < loss
    const delayMs = delayMinMs - delayMeanMs * Math.log(1 - Math.random())
    onFrame(to, isLost ? undefined : delayMs)
    if (isLost) return 'queued'
    if (delayMs === 0) return send(to, frame, lane)
    const copy = Uint8Array.from(frame)
    const queue = reorder ? [] : (queues.get(to) ?? [])
    queues.set(to, queue)
    queue.push(() => {
      send(to, copy, lane)
      if (Math.random() < duplication) send(to, copy, lane)
    })
    setTimeout(() => queue.shift()?.(), delayMs)
    return 'queued'
  }
}
