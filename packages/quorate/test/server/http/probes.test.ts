// The readiness probe that keeps Kubernetes from evicting a pod while another one rebuilds.
import { expect, it, onTestFinished } from 'vitest'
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
