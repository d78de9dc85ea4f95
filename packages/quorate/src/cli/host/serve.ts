// serve: one host, with its settings from flags, the environment and a file.
import type { Command } from 'commander'
import { checkId, QuorateError } from '@quorate/core'
import { choose, consensusChoices, storageChoices } from '../../host/choices.ts'
import type { NodeOptions } from '../../config/host-options.ts'
import { credentialsOf, resolveSettings } from '../../config/resolve.ts'
import { boundTo } from '../../net/address.ts'
import { integer } from '../options/options.ts'
import { checkEndUserFlags } from './end-user-flags.ts'
import { runNode, withCluster, withHost } from './node.ts'

interface ServeOptions extends NodeOptions {
  readonly config?: string
}

/** Adds all options of `serve`, which are the settings of a file too. */
export function withServe(command: Command): Command {
  return withHost(
    withCluster(command)
      .option('--config <file>', 'a YAML or JSON configuration file')
      .option('--id <name>', "this host's name", 'a')
      .option('--peer-port <port>', 'the peer port', integer(0, 65_535), 7_501)
      .option(
        '--client-port <port>',
        'the client port, which also serves HTTP and the console',
        integer(0, 65_535),
        7_401,
      ),
  )
}

export function addServe(program: Command): void {
  const command = withServe(
    program.command('serve').description('run a host, configured by flags, environment and a file'),
  ).addHelpText(
    'after',
    `
Each option is also a variable and a line of the file: --client-port is QUORATE_CLIENT_PORT and client-port.
A flag overrides a variable, and a variable overrides the file. QUORATE_CONFIG names the file too.
QUORATE_SECRET and QUORATE_ADMIN_PASSWORD can stand in for --secret-file and --admin-password-file.
"quorate config check FILE" checks one, and "quorate config schema" prints its schema for editors.

Without --peers and --join it is a store on one host, which others can join. With both, a host that --peers
does not name joins the cluster of the others.`,
  )
  command.action(async ({ config }: ServeOptions) => {
    await resolveSettings(command, config, process.env)
    await runNode(command, {
      ...servedHost(command.opts<NodeOptions>()),
      ...credentialsOf(process.env),
    })
  })
}

/**
 * Checks the settings that take a name, which their options accept as any text.
 *
 * @throws QuorateError where it is impossible
 */
export function checkName(setting: string, value: unknown): void {
  if (setting === 'id' || setting === 'cluster') checkId(value, setting)
  if (setting === 'consensus') choose(consensusChoices, String(value), setting)
  if (setting === 'storage') choose(storageChoices, String(value), setting)
}

/**
 * The options of one host from settings that all hosts may share. `peers` can name this host too, which is then
 * where the others reach it; with `join` beside it, a host that it does not name joins, and so does a
 * named host that was removed.
 *
 * @throws CommandEnd or QuorateError if a name is invalid or two listeners share a port
 */
export function servedHost(options: NodeOptions): NodeOptions {
  for (const name of ['id', 'cluster', 'consensus', 'storage'] as const)
    checkName(name, options[name])
  checkDistinctPorts(options)
  checkEndUserFlags(options)
  const { id, join, peers = {} } = options
  const own = peers[id]
  if (own === undefined) {
    return join === undefined ? { ...options, peers } : { ...options, peers: undefined }
  }
  const advertise = options.advertise ?? boundTo(own).host
  return { ...options, peers, advertise }
}

function checkDistinctPorts({ peerPort, clientPort, redis, endUsersPort }: NodeOptions): void {
  const ports = {
    'peer-port': peerPort,
    'client-port': clientPort,
    redis,
    'end-users-port': endUsersPort,
  }
  const taken = new Map<number, string>()
  for (const [name, port = 0] of Object.entries(ports)) {
    const other = taken.get(port)
    if (other !== undefined)
      throw new QuorateError(
        'INVALID_OPTIONS',
        `${other} and ${name} must be different ports, but both are ${port}`,
      )
    if (port !== 0) taken.set(port, name)
  }
}
