// The end of a host in every assembly: no request is lost, nothing is written afterwards, and no call ends the process.
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { Agent, get, request } from 'node:http'
import type { IncomingMessage } from 'node:http'
import { join } from 'node:path'
import { defineStore, hostStore } from '@quorate/cluster'
import { eventually } from '@quorate/test-support/time/eventually'
import { PATIENT } from '@quorate/test-support/time/patience'
import { scenario } from './assemblies.ts'

const NO_CLUSTER = { replicate: 'it has no cluster layer, and so no shutdown and no custom store' }

scenario(
  'a shutdown resets no busy keep-alive connection',
  NO_CLUSTER,
  async (deployment, expect) => {
    deployment.settings = { hasProbes: true, drainTimeoutMs: PATIENT.timeoutMs }
    const [a] = await deployment.bootstrap('a')
    const target = { host: '127.0.0.1', port: a.plan.clientPort, path: '/livez' }
    const agents = Array.from({ length: 8 }, () => new Agent({ keepAlive: true }))
    const send = async (agent: Agent): Promise<string | undefined> => {
      const [response] = (await once(get({ ...target, agent }), 'response')) as [IncomingMessage]
      await once(response.resume(), 'close')
      return response.headers.connection
    }
    expect(await Promise.all(agents.map(send))).toEqual(agents.map(() => 'keep-alive'))
    const closing = a.close()
    expect(await Promise.all(agents.map(send))).toEqual(agents.map(() => 'close'))
    await closing
  },
)

scenario(
  'a request whose body arrives during the shutdown still reaches the store',
  { ...NO_CLUSTER, serve: 'it has the code of openStore, but no flag that lifts the time limit' },
  async (deployment, expect) => {
    deployment.settings = { hasProbes: true, drainTimeoutMs: PATIENT.timeoutMs }
    const [a] = await deployment.bootstrap('a')
    const url = `http://127.0.0.1:${a.plan.clientPort}`
    const headers = { expect: '100-continue', 'content-type': 'application/json' }
    const post = request(`${url}/v1/stores/marks/set?key=late`, {
      method: 'POST',
      headers,
      agent: false,
    })
    await once(post, 'continue')
    const closing = a.close()
    await expect(fetch(`${url}/livez`)).rejects.toThrow('fetch failed')
    await a.set('while the request is in flight', PATIENT)
    const [response] = (await once(post.end('[]'), 'response')) as [IncomingMessage]
    expect(response.resume().statusCode).toBe(200)
    await closing
  },
)

scenario('a rejection that nothing awaits is logged', NO_CLUSTER, async (deployment, expect) => {
  deployment.settings = { hasProbes: true, logUnhandledRejections: true }
  const [a] = await deployment.bootstrap('a')
  const save = (): void => void Promise.reject(new Error(`stray in ${deployment.assembly}`))
  const links = defineStore({ name: 'links', shards: 1, perKey: {}, commands: { save } })
  await using store = hostStore(a.cluster, links)
  await store.key('a', PATIENT).save()
  const line = await eventually(() => a.log.find((each) => each.includes(deployment.assembly)))
  expect(line).toMatch(/^unhandled rejection/)
})

scenario(
  'the notice of a slow function ends with its host',
  NO_CLUSTER,
  async (deployment, expect) => {
    const [a] = await deployment.bootstrap('a')
    const notice = join(a.plan.data, 'a', 'slow-function.json')
    const stall = (): void => {
      while (!existsSync(notice));
    }
    const slow = defineStore({ name: 'slow', shards: 1, perKey: {}, commands: { stall } })
    const store = hostStore(a.cluster, slow)
    await store.key('a', PATIENT).stall()
    await store.close()
    await a.close()
    expect(existsSync(notice)).toBe(false)
  },
)
