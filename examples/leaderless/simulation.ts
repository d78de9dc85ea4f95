// Runs the leaderless store in the simulator, and checks what its clients see while hosts are cut off.
import { createRandom, defined, isQuorateError } from '@quorate/core'
import type { Operation, RegisterInput, Value, Verdict } from '@quorate/linearizability'
import { check, register } from '@quorate/linearizability'
import { hashRing } from '@quorate/ring'
import { simCluster } from '@quorate/sim'
import type { Leaderless, Level } from './leaderless.ts'
import { leaderless } from './leaderless.ts'

const hosts = ['a', 'b', 'c']

export interface Simulation extends Disposable {
  on(id: string): Leaderless
  /** Cuts off one host, or none. */
  isolate(id?: string): void
  /** Lets simulated time pass. */
  wait(ms: number): Promise<void>
}

export async function startSimulation(seed: number, hintsMax?: number): Promise<Simulation> {
  const stores = new Map<string, Leaderless>()
  const ring = hashRing({ members: hosts })
  const sim = await simCluster({
    seed,
    hosts,
    program: async (host) => void stores.set(host.id, leaderless(host, ring, hintsMax)),
  })
  async function wait(ms: number): Promise<void> {
    // Calls that have just begun send their requests at the next event.
    sim.after(0, () => {})
    await sim.run(sim.nowMs + ms)
    if (sim.failure !== undefined) throw sim.failure.error
  }
  for (const id of hosts) sim.start(id)
  await wait(1000)
  return {
    wait,
    on: (id) => defined(stores.get(id), `there is no host ${id}`),
    isolate(id) {
      for (const from of hosts) {
        for (const to of hosts) if (from !== to) sim.setCut(from, to, from === id || to === id)
      }
    },
    [Symbol.dispose]: () => sim.close(),
  }
}

/** Makes 120 calls for one key, three at a time. The seed decides the calls, so every level gets the same. */
export async function experiment(
  level: Level,
  seed: number,
): Promise<{ answered: number; verdict: Verdict }> {
  using simulation = await startSimulation(seed)
  const random = createRandom(seed)
  const history: Operation<RegisterInput, Value>[] = []
  let clock = 0

  async function call(id: string): Promise<void> {
    const store = simulation.on(id)
    const value = String(++clock)
    const input: RegisterInput = random.below(3) === 0 ? { op: 'write', value } : { op: 'read' }
    const begun = { client: clock, call: clock, input }
    try {
      const found = await (input.op === 'read'
        ? store.get('key', level)
        : store.put('key', value, level))
      history.push({ ...begun, return: ++clock, output: found?.value ?? null })
    } catch (error) {
      if (!isQuorateError(error)) throw error
      history.push({ ...begun, outcome: 'unknown' })
    }
  }

  for (const isolated of [undefined, ...hosts]) {
    simulation.isolate(isolated)
    await simulation.wait(1000)
    for (let round = 0; round < 10; round++)
      await Promise.all([...hosts.map(call), simulation.wait(500)])
  }
  const answered = history.filter(({ outcome }) => outcome !== 'unknown').length
  return { answered, verdict: check(register(), history).verdict }
}
