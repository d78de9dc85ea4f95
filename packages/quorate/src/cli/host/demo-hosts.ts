// kill, restart, pause and resume: faults for the hosts of a demo, and for no other process.
import type { Command } from 'commander'
import { checkId } from '@quorate/core'
import { DEFAULT_DATA } from '../options/cluster-file.ts'
import { askDemo } from '../../dev/demo/demo-control.ts'
import type { HostAction } from '../../dev/supervisor/local-cluster.ts'
import { CommandEnd } from '../../process/exit-codes.ts'
import type { OutputOptions } from '../../output/report.ts'
import { printResult } from '../../output/report.ts'
import { withOutput } from '../options/options.ts'

const ACTIONS: Readonly<Record<HostAction, readonly [description: string, done: string]>> = {
  kill: [
    'kill hosts of the demo; they are restarted after two seconds',
    'was killed, and is started again in 2 s',
  ],
  restart: ['restart hosts of the demo gracefully, one at a time', 'runs again'],
  pause: ['freeze hosts of the demo', 'is paused, until "quorate resume"'],
  resume: ['resume paused hosts of the demo', 'goes on'],
}

export function addDemoHosts(program: Command): void {
  for (const [action, [description, done]] of Object.entries(ACTIONS)) {
    withOutput(program.command(action).description(description))
      .argument('<hosts...>', 'their names, such as a')
      .option('--data <directory>', 'the data directory of the demo', DEFAULT_DATA)
      .action(async (hosts: readonly string[], options: OutputOptions & { data: string }) => {
        if (process.platform === 'win32' && (action === 'pause' || action === 'resume')) {
          throw new CommandEnd('config', 'Windows cannot pause processes')
        }
        for (const host of hosts) checkId(host, "a host's name")
        for (const host of hosts) await askDemo(options.data, action as HostAction, host)
        printResult(options, { hosts }, () => hosts.map((host) => `host ${host} ${done}`))
      })
  }
}
