// Leaves behind what a machine does when it vanishes: a connection to each peer that neither responds nor closes.
import type { Socket } from 'node:net'
import { defaultLimits, systemClock } from '@quorate/core'
import type { NodeId, TransportContext } from '@quorate/core'
import { eventually } from '@quorate/test-support/time/eventually'
import { FRAME_VERSION } from '../../../../packages/runtime/src/rpc/frame.ts'
import { dial } from '../../../../packages/transport-ws/src/dial.ts'
import { drawInstance, Handshake } from '../../../../packages/transport-ws/src/handshake.ts'
import { negotiate } from '../../../../packages/transport-ws/src/negotiation.ts'
import type { Member } from './assemblies.ts'

/** Connects to `peer` as the stopped host `id`, and then stops reading. The peer ends the connection by itself. */
export async function leaveHalfOpen(id: NodeId, peer: Member): Promise<void> {
  await eventually(() => !peer.host.reachable(id))
  const socket = await eventually(() => connectAs(id, peer), Boolean, 50)
  socket?.pause().unref()
  await eventually(() => peer.host.reachable(id))
}

function connectAs(host: NodeId, peer: Member): Promise<Socket | undefined> {
  const { cluster } = peer.host
  const context = { cluster, host, wireVersion: FRAME_VERSION, store: 'vanished', rejoin: true }
  const identity = {
    context: context as TransportContext,
    instance: drawInstance(),
    keys: () => [],
  }
  const handshake = new Handshake(identity, peer.id, { checkPeer() {}, admit() {} })
  const timing = { clock: systemClock(), timeoutMs: 60_000 }
  return new Promise((resolve) => {
    dial({
      ...timing,
      url: peer.address,
      payloadBytesMax: 2 * defaultLimits.frameBytesMax,
      onFail: () => resolve(undefined),
      onOpen: (ws, socket) =>
        void negotiate(ws, socket, handshake, {
          ...timing,
          dials: true,
          onVerdict: (verdict) => resolve('peer' in verdict ? socket : undefined),
        }),
    })
  })
}
