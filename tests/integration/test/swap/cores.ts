// Steps of a swap on pure cores, where the test decides which messages arrive.
import { encodeUtf8 } from '@quorate/core'
import type { ConsensusStatus } from '@quorate/core'
import type { CoreCluster } from '@quorate/sim'

export type Cores = CoreCluster<unknown>

export function statusOf(cores: Cores, id: string): ConsensusStatus {
  return cores.replica(id).running.status()
}

/** Lets time pass, and delivers all that no partition stops. */
export function run(cores: Cores, ms: number): void {
  for (let left = ms; left > 0; left -= 50) {
    cores.advance(50)
    cores.stabilize()
  }
}

export function write(cores: Cores, id: string, text: string): void {
  cores.propose(id, encodeUtf8(text))
  cores.stabilize()
}

export function electA(cores: Cores): void {
  cores.campaign('a')
  cores.stabilize()
  write(cores, 'a', 'first')
}

/** Has the leader check its members. If they are ready, the seal is then in flight. */
export function requestSwap(cores: Cores, algorithm: string, leader: string = 'a'): void {
  cores.replica(leader).running.changeAlgorithm?.(algorithm)
  cores.step(leader, { type: 'tick' })
  for (const type of ['check', 'checkReply'])
    for (const flight of cores.matching({ where: isType(type) })) cores.deliver(flight)
}

function isType(type: string): (message: unknown) => boolean {
  return (message) => (message as { swapType?: string }).swapType === type
}
