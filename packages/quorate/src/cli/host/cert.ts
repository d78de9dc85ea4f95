// cert: creates a CA and the certificates of hosts and clients, without replacing any file.
import { X509Certificate } from 'node:crypto'
import { mkdir, open, rm } from 'node:fs/promises'
import { isIP } from 'node:net'
import { join } from 'node:path'
import type { Command } from 'commander'
import { QuorateError, checkId, systemCode } from '@quorate/core'
import { isWildcard } from '../../net/address.ts'
import { unwritable } from '../../output/output-error.ts'
import type { OutputOptions } from '../../output/report.ts'
import { printResult } from '../../output/report.ts'
import { CommandEnd } from '../../process/exit-codes.ts'
import { readCredential } from '../../tls/credentials.ts'
import type { PemPair, Subject } from '../../tls/issue.ts'
import { integer, withOutput } from '../options/options.ts'

const USER_NAME = /^[A-Za-z0-9][\w.@-]{0,63}$/
/** The last label is no number, so that a mistyped IP address is refused. */
const DNS_NAME = /^(?=.{1,253}$)(\*\.)?([\w-]{1,63}\.)*(?!\d+$)[\w-]{1,63}$/

interface CertOptions extends OutputOptions {
  readonly dir: string
  readonly out?: string
  readonly days: number
}

export function addCert(program: Command): void {
  const cert = program
    .command('cert')
    .description('create a CA and TLS certificates for hosts and clients')
  withCa(cert.command('ca'), 3_650)
    .description('create a certificate authority: ca.crt and ca.key')
    .action(async (options: CertOptions) => {
      const { createCa } = await import('../../tls/issue.ts')
      await save('ca', await createCa(options.days), options)
    })
  withIssue(cert.command('host'))
    .description('issue a host certificate: ID.crt and ID.key')
    .argument('<id>', "the host's name")
    .argument('<addresses...>', 'the IP addresses and DNS names that clients connect to')
    .requiredOption(
      '--cluster <name>',
      "the host's cluster setting, which is playground unless set",
    )
    .action((id: string, given: string[], options: CertOptions & { readonly cluster: string }) => {
      const addresses = given.flatMap((list) => list.split(',')).map(parseAddress)
      const host = { cluster: checkId(options.cluster, '--cluster'), addresses }
      return issueFor({ name: checkId(id, "the host's name"), host }, options)
    })
  withIssue(cert.command('client'))
    .description('issue a client certificate: USER.crt and USER.key')
    .argument('<user>', 'the user that the certificate authenticates')
    .action((name: string, options: CertOptions) => {
      if (USER_NAME.test(name)) return issueFor({ name }, options)
      throw new CommandEnd(
        'usage',
        `a user name must be 1 to 64 letters, digits and "._@-", and begin with a letter or digit, got ${JSON.stringify(name)}`,
      )
    })
}

function withCa(command: Command, days: number): Command {
  return withOutput(command)
    .option('--dir <directory>', 'the directory of ca.crt and ca.key', '.')
    .option('--days <count>', 'the validity in days', integer(1, 36_500), days)
}

function withIssue(command: Command): Command {
  return withCa(command, 365).option(
    '--out <directory>',
    'where to write the files, as for a renewal (default: --dir)',
  )
}

function parseAddress(text: string): string {
  const isIpv6 = isIP(text) === 6 && !text.includes('%')
  // The canonical form has no dotted IPv4 part.
  const address = isIpv6 ? new URL(`http://[${text}]`).hostname.slice(1, -1) : text
  if ((isIpv6 || isIP(text) === 4 || DNS_NAME.test(text)) && !isWildcard(address)) return address
  throw new CommandEnd(
    'usage',
    `an address must be an IP address or DNS name that clients connect to, without scheme or port, got ${JSON.stringify(text)}`,
  )
}

async function issueFor(subject: Subject, options: CertOptions): Promise<void> {
  const read = (name: string): Promise<string | undefined> =>
    readCredential('--dir', join(options.dir, name)).catch((cause: Error) => {
      const message = `${cause.message}; name the directory of your CA, or create one with "quorate cert ca"`
      throw new QuorateError('INVALID_OPTIONS', message, { cause })
    })
  const [cert = '', key = ''] = [await read('ca.crt'), await read('ca.key')]
  const { issue } = await import('../../tls/issue.ts')
  await save(subject.name, await issue({ cert, key }, subject, options.days), options)
}

/** Creates both files or neither. */
async function save(name: string, pair: PemPair, options: CertOptions): Promise<void> {
  const directory = options.out ?? options.dir
  const paths = { cert: join(directory, `${name}.crt`), key: join(directory, `${name}.key`) }
  await mkdir(directory, { recursive: true }).catch((error: unknown) => {
    throw unwritable(directory, error)
  })
  const certificate = new X509Certificate(pair.cert)
  const created: string[] = []
  for (const part of ['key', 'cert'] as const) {
    const path = paths[part]
    try {
      const file = await open(path, 'wx', part === 'key' ? 0o600 : 0o644)
      created.push(path)
      try {
        await file.writeFile(pair[part])
        await file.sync()
      } finally {
        await file.close()
      }
    } catch (error) {
      await Promise.all(created.map((own) => rm(own, { force: true })))
      if (systemCode(error) !== 'EEXIST') throw unwritable(path, error)
      const flag = certificate.ca ? '--dir' : '--out'
      throw new CommandEnd(
        'conflict',
        `${path} exists and is never replaced: choose another directory with ${flag}`,
      )
    }
  }
  const expires = new Date(certificate.validTo).toISOString()
  printResult(
    options,
    { ...paths, expires },
    () => `wrote ${paths.cert} and ${paths.key}, valid until ${expires.slice(0, 10)}`,
  )
}
