// Creates certificates for loopback hosts with the commands of the TLS guide.
import { readFile } from 'node:fs/promises'
import { runCommand } from './processes.ts'

const GUIDE = new URL('../../../../docs/operate/tls.md', import.meta.url)

async function run(only: RegExp, ...flags: string[]): Promise<void> {
  const lines = (await readFile(GUIDE, 'utf8')).match(/(?<=^quorate )cert .*/gm) ?? []
  await Promise.all(
    lines
      .filter((line) => only.test(line))
      .map(async (line) => {
        const args = line.replace(/10\.0\.0\.\d/, '127.0.0.1').split(' ')
        const { code, err } = await runCommand(...args, ...flags)
        if (code !== 0) throw new Error(`${line}: ${err}`)
      }),
  )
}

/** Writes the files of the CA, of hosts a, b and c of the cluster `orders`, and of the client ada. */
export async function guideCertificates(directory: string): Promise<void> {
  await run(/^cert ca/, '--dir', directory)
  await run(/^cert (host|client)/, '--dir', directory)
}

/** Writes new files for the hosts into the subdirectory `renewed`. */
export function renewCertificates(directory: string): Promise<void> {
  return run(/^cert host/, '--dir', directory, '--out', `${directory}/renewed`)
}
