// The readiness probe that keeps Kubernetes from evicting a pod while another one rebuilds.
import { expect, it, onTestFinished } from 'vitest'
import { hashPassword } from '../../../src/server/auth/passwords.ts'
import { httpRig } from './rig.ts'

it('/readyz?joined fails until the host has its data, and then ignores incoming moves', async () => {
  const rig = await httpRig()
  onTestFinished(() => rig.close())
  const probe = async (ready: boolean, code: 'JOINING' | 'NO_QUORUM'): Promise<number> => {
    rig.monitor.readiness = () => ({ ready, reasons: [{ code, group: 'kv-0', message: '' }] })
    return (await fetch(`http://127.0.0.1:${rig.port}/readyz?joined`)).status
  }
  expect(await probe(false, 'NO_QUORUM')).toBe(503)
  expect(await probe(true, 'JOINING')).toBe(503)
  expect(await probe(true, 'NO_QUORUM')).toBe(200)
  expect(await probe(true, 'JOINING')).toBe(200)
  expect(await probe(false, 'NO_QUORUM')).toBe(503)
})

it('/readyz of a protected host omits the addresses of its peers', async () => {
  const rig = await httpRig()
  onTestFinished(() => rig.close())
  const message = [
    'b refused a: no secret in common (b is at ws://10.0.0.2:7001)',
    'a cannot reach b at ws://10.0.0.2:7001: nothing listens there (connect ECONNREFUSED 10.0.0.2:7001)',
    'a listens only on loopback (127.0.0.1), but its address is ws://10.0.0.1:7001: set listen.host',
  ].join('; ')
  rig.monitor.readiness = () => ({ ready: false, reasons: [{ code: 'NO_LEADER', message }] })
  const probe = async (): Promise<string> =>
    (await fetch(`http://127.0.0.1:${rig.port}/readyz`)).text()
  expect(await probe()).toContain('10.0.0.2')
  const password = await hashPassword('correct horse')
  await rig.store.kv.admin.changeUsers({ type: 'add', name: 'ada', admin: true, password })
  await expect.poll(probe).not.toContain('10.0.0.')
  expect(await probe()).toContain(
    'no secret in common; a cannot reach b; a listens only on loopback',
  )
})
