// A client that reaches only two hosts without replicas, which pass its requests on, while one of them fails.
import { outcomeOf, pass } from '@quorate/test-support/time/outcome'
import { describe, expect, test } from 'vitest'
import { encodeMap } from '../../src/routing/routes.ts'
import { ok, refusal } from '../support/asked-router.ts'
import { Hosts, mapOf } from '../support/played-hosts.ts'
import type { Request } from '../support/played-hosts.ts'

const ABSENT = ok(Uint8Array.of(1, 0, 1, 1, 0))

/** Reads four times, one after the other; returns how each read ended, and how often `failed` was asked for one. */
async function readWithout(failed: string, fail: (request: Request, hosts: Hosts) => void) {
  const hosts = new Hosts()
  hosts.map = mapOf('a', [])
  await using client = await hosts.connect({ addresses: ['g', 'h'] })
  const states: unknown[] = []
  let asked = 0
  while (states.length < 4) {
    const read = outcomeOf(client.get('k'))
    while (read.state === 'waits') {
      for (const one of hosts.requests.splice(0)) {
        const isMap = one.request.kind === 'map'
        if (one.at === failed && one.request.kind === 'query') asked++
        if (one.at === failed) fail(one, hosts)
        else one.reply(isMap ? ok(encodeMap(hosts.map)) : ABSENT)
      }
      await pass(hosts.clock, 25)
    }
    states.push(read.state)
  }
  return { states, asked }
}

describe.each(['g', 'h'])('requests that are passed on', (failed) => {
  test(`leave host ${failed} once it is frozen`, async () => {
    const outcome = await readWithout(failed, () => {})
    expect(outcome.states).toEqual(['done', 'done', 'done', 'done'])
    expect(outcome.asked).toBeLessThanOrEqual(1)
  })

  test(`do not stay with host ${failed}, which is distant and cut off`, async () => {
    const { states } = await readWithout(failed, ({ request, reply }, { clock, map }) => {
      if (request.kind === 'map') reply(ok(encodeMap(map)))
      else clock.setTimer(200, () => reply(refusal('UNAVAILABLE')))
    })
    expect(states).toEqual(['done', 'done', 'done', 'done'])
  })
})

test('a host that has answered late passes requests on again', async () => {
  const hosts = new Hosts()
  hosts.map = mapOf('a', [])
  await using client = await hosts.connect({ addresses: ['g', 'h'] })
  const late = await hosts.next()
  await pass(hosts.clock, 2_000)
  late.reply(ok(encodeMap(hosts.map)))
  outcomeOf(Promise.all([client.get('k'), client.get('k', { consistency: 'lease' })]))
  await pass(hosts.clock, 0)
  expect(hosts.requests.map(({ at }) => at).sort()).toEqual(['g', 'h'])
})
