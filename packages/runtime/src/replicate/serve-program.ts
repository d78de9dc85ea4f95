// Connects the program of a group to its replica and to the other hosts, for `replicate` and `commandMachine` alike.
import { crc32c, decodeUtf8, encodeUtf8 } from '@quorate/core'
import type { Replica } from '@quorate/core'
import type { Host } from '../api/host.ts'
import { NOT_REPLAYED } from '../program/state/machine.ts'
import type { ProgramMachine } from '../program/state/machine.ts'
import { linesOf } from '../program/calls/request-batcher.ts'
import { ProgramReplica } from '../program/replica/program-replica.ts'
import type { HostedReplica } from '../replica/hosted-replica.ts'

interface ServeOptions {
  /** See `ProgramEnvironment.keepsReplaying`. */
  readonly keepsReplaying?: boolean
  /** Called when the replica has failed or is being closed. */
  readonly onStop?: () => void
}

/** Serves the program until its replica stops. */
export function serveProgram(
  host: Host,
  machine: ProgramMachine,
  replica: Replica,
  { keepsReplaying = false, onStop }: ServeOptions,
): ProgramReplica {
  const { group } = replica
  const service = `program-${crc32c(encodeUtf8(group))}-${group.slice(0, 40)}`
  const program = new ProgramReplica(
    {
      host,
      name: `group "${group}"`,
      logFields: { group },
      keepsReplaying,
      ask: (to, request, how) => host.call(to, service, request, how),
    },
    machine,
    replica,
  )
  const stopServing = host.serve(service, (request) => program.answer(request))
  const hosted = (host.replica(group) ?? replica) as HostedReplica
  hosted.companion = {
    // A `commandClient` proposes its requests as log entries. Once a group replicates effects, such an entry changes
    // nothing, and that must stay so because logs of release 0.3.0 contain them. The replica that has proposed the entry
    // therefore runs the request afterwards, like a call of `replicate`. Its session makes it run only once.
    complete: (command, result, options) =>
      result.length === NOT_REPLAYED.length && decodeUtf8(result) === NOT_REPLAYED
        ? // The application may transfer the buffer, so it must not be pooled.
          program
            .executeHere(linesOf(command), options)
            .then((lines) => encodeUtf8(lines.join('\n')))
        : result,
    stop() {
      program.close()
      stopServing()
      onStop?.()
    },
  }
  return program
}
