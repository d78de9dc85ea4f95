// Shows `compose.ts` in colour, with the running parts marked. It starts folded on a phone.
import type { JSX } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import type { Picture } from '../picture.ts'
import { runningParts } from './view.ts'

const KEYWORD = /^(?:import|export|from|type|const|async|await|function|return)$/
/** Comments, strings, calls and words. */
const TOKEN = /(\/\/.*|'[^']*'|\w+\(\)|\w+(?=\()|\w+)/
const startsOpen = matchMedia('(min-width: 56rem)').matches

function kindOf(token: string, next: string): string | undefined {
  if (token.startsWith('//')) return 'comment'
  if (token.startsWith("'")) return 'string'
  if (KEYWORD.test(token)) return 'keyword'
  if (/^\d+$/.test(token)) return 'literal'
  return /^\w+\(\)$/.test(token) || (/^\w+$/.test(token) && next.startsWith('('))
    ? 'call'
    : undefined
}

export function Source({ picture }: { picture: Picture }): JSX.Element {
  const { consensus, storage } = runningParts(picture)
  const [source, setSource] = useState('')
  useEffect(() => {
    fetch('/compose.ts')
      .then((reply) => reply.text())
      .then(setSource, reportError)
  }, [])
  const tokens = source.split(TOKEN)
  const isRunning = (token: string, next: string): boolean =>
    consensus.some((name) => token === `${name}()`) ||
    (storage.includes(token) && next.startsWith(':'))
  return (
    <details class="card" open={startsOpen}>
      <summary>
        <h2>How it is composed</h2> <code>apps/example/src/compose.ts</code>
      </summary>
      <pre tabIndex={0}>
        {tokens.map((token, at) => {
          const next = tokens[at + 1] ?? ''
          if (isRunning(token, next)) return <mark key={at}>{token}</mark>
          return (
            <span key={at} class={kindOf(token, next)}>
              {token}
            </span>
          )
        })}
      </pre>
    </details>
  )
}
