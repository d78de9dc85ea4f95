// txn: a transaction from a file or standard input.
import type { Command } from 'commander'
import type { TransactionResult } from '@quorate/kv'
import { readText } from '../../import/files/decode.ts'
import { CommandEnd } from '../../process/exit-codes.ts'
import { printResult, shown } from '../../output/report.ts'
import type { Lines } from '../../output/report.ts'
import type { ClientOptions } from '../options/options.ts'
import { withClient, withConnection } from '../options/options.ts'
import { TRANSACTION_HELP, parseTransaction, resultAsJson } from '../../json/transaction-json.ts'

export function addTransaction(program: Command): void {
  withClient(program.command('txn').description('run a transaction: if, do, else, as JSON'))
    .argument('[file]', 'the file; "-" is standard input', '-')
    .addHelpText('after', TRANSACTION_HELP)
    .action(async (file: string, options: ClientOptions) => {
      const transaction = parseTransaction(await readText(file))
      const result = await withConnection(options, (client) =>
        client.transact(transaction, { timeoutMs: options.timeout }),
      )
      printResult(options, resultAsJson(result), () => textOfResult(result))
      if (!result.succeeded) throw new CommandEnd('conflict')
    })
}

function textOfResult({ succeeded, version, versions = [], results }: TransactionResult): Lines {
  const lines = results.map((result) => {
    switch (result.type) {
      case 'put':
        return 'put'
      case 'delete':
        return result.existed ? 'delete' : { columns: ['delete', '(there was none)'] }
      case 'increment':
        return { columns: ['increment', String(result.value)] }
      case 'get':
        return {
          columns: ['get', result.entry === undefined ? '(none)' : shown(result.entry.value)],
        }
    }
  })
  const branch = succeeded ? 'the conditions held' : 'a condition did not hold'
  const written = versions.length > 0 ? `versions ${versions.join(', ')}` : `version ${version}`
  return [...lines, `${branch}; ${written}`]
}
