// Calls that wait while restarted hosts replay the log of a partition.
import { values } from '@quorate/test-support/log/records'
import { expect, onTestFinished, test, vi } from 'vitest'
import { PartitionMachine } from '../src/disk/partition-machine.ts'
import { simulated } from './support/sim-log.ts'

test('calls that time out say that the host was replaying the log', () =>
  simulated({ isManaged: true, maintenanceMs: 60_000 }, async ({ log, cluster, hosts, pass }) => {
    await log.createTopic('t')
    await log.append('t', [{ value: 'one' }])
    const apply = vi.spyOn(PartitionMachine.prototype, 'apply')
    onTestFinished(() => apply.mockRestore())
    apply.mockReturnValue(new Promise(() => {}))
    for (const id of hosts) cluster.crash(id)
    for (const id of hosts) cluster.start(id)
    await pass(2_000)
    const calls = [log.append('t', [{ value: 'two' }]), values(log.read('t', 0))]
    for (const message of await Promise.all(calls.map((call) => call.catch(String))))
      expect.soft(message).toContain('was still replaying the log')
  }))
