// A program in another language that prints its version, and then answers each line of JSON with one line.
import { spawn } from 'node:child_process'
import { createInterface } from 'node:readline'
import { stopChildren } from './durable-puts/etcd.ts'

/** A running program. It handles one request at a time. */
export interface JsonProgram {
  readonly version: string
  send<Response>(request: object): Promise<Response>
  stop(): Promise<void>
}

/** Starts a program from the PATH. */
export async function startProgram(
  name: string,
  flags: readonly string[] = [],
): Promise<JsonProgram> {
  const child = spawn(name, flags, { stdio: ['pipe', 'pipe', 'inherit'] })
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]()
  const read = async <Response>(): Promise<Response> => {
    const line = await lines.next()
    if (line.done === true) throw new Error(`${name} has ended; see its error above`)
    return JSON.parse(line.value) as Response
  }
  return {
    version: await read<string>(),
    send(request) {
      child.stdin.write(`${JSON.stringify(request)}\n`)
      return read()
    },
    stop: () => stopChildren([child]),
  }
}
