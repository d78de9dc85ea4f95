// Links inline code to the API reference. A wrong link is worse than none, so a name is linked only
// if it cannot also be an option, a command or another symbol.

/** @import { ApiSymbol } from '../api/catalog.mjs' */
/** @typedef {(code: string, page: string) => string | undefined} Resolver */

/** The types of the variables that the manual uses, as in `kv.put`. */
const receivers = new Map([
  ['kv', ['quorate/types/Kv', 'kv/types/HostedKv']],
  ['store.kv', ['quorate/types/Kv']],
  ['kv.admin', ['kv/types/KvAdmin']],
  ['tx', ['kv/types/KvTransaction']],
  ['lease', ['kv/types/Lease']],
  ['lock', ['kv/types/Lock']],
  ['store', ['quorate/types/Store', 'quorate/types/RunningStore']],
  ['host', ['runtime/types/Host']],
  ['store.host', ['runtime/types/Host']],
  ['replica', ['core/types/Replica']],
  ['cluster', ['cluster/types/Cluster']],
  ['cluster.admin', ['cluster/types/ClusterAdmin']],
])

/** Receivers that are also options, as in `host.limits`. Only their methods are linked. */
const optionGroups = new Set(['kv', 'host', 'cluster'])

/** Methods of `Kv` that are unmistakable without a receiver. */
const kvMethods = new Set([
  'atomically',
  'transact',
  'compareAndSet',
  'deleteRange',
  'oncePerPeriod',
  'watchLeader',
])

/** Exports of one word that are unmistakable without parentheses. */
const plainWords = new Set(['replicate', 'simulate', 'Partitioner', 'Transport'])

/** Entry points whose functions have everyday names, such as `set()` and `encode()`. */
const everydayNames = /\/(?:core|linearizability|sim)\b/

/**
 * Returns a function that finds the address for inline code on a page, such as `develop/keys.md`.
 * @param {ApiSymbol[]} symbols
 * @returns {Resolver}
 */
export function symbolResolver(symbols) {
  const memberNames = new Set(symbols.flatMap(({ members }) => members.map(({ name }) => name)))

  /** @type {(name: string, page: string) => ApiSymbol | undefined} */
  const exportNamed = (name, page) => {
    const all = symbols.filter((one) => one.name === name && !one.isInternal)
    // A variant for browsers has the name and the purpose of the main export.
    const found = all.filter(({ entryPoint }) => !entryPoint.endsWith('/browser'))
    if (found.length === 1) return found[0]
    // These guides use only the `quorate` package, which re-exports from `kv`.
    if (!/^(?:get-started|develop)\//.test(page)) return undefined
    return ['quorate', '@quorate/kv'].flatMap((from) =>
      found.filter((one) => one.entryPoint === from),
    )[0]
  }

  /** @type {(receiver: string, name: string, page: string) => string | undefined} */
  const memberUrl = (receiver, name, page) => {
    // Outside the application guides, `store` may be a custom store or an adapter.
    if (receiver === 'store' && /^(?:api|packages|extend)\//.test(page)) return undefined
    // The guides to custom stores call the result of `openStore` a host.
    const variable = receiver === 'host' && page.startsWith('custom-stores/') ? 'store' : receiver
    const owners = /^[A-Z]/.test(receiver)
      ? [exportNamed(receiver, page)]
      : (receivers.get(variable) ?? []).map((path) =>
          symbols.find(({ url }) => url === `/api/${path}`),
        )
    const member = owners.flatMap((owner) => owner?.members ?? []).find((one) => one.name === name)
    return member?.isCallable || !optionGroups.has(receiver) ? member?.url : undefined
  }

  return (code, page) => {
    const [, receiver, name, call] =
      /^(?:await |new )?(?:([\w.]+)\.)?(\w+)(?:<[^()]*>)?(\(.*\))?$/.exec(code) ?? []
    if (name === undefined) return undefined
    if (receiver !== undefined) return memberUrl(receiver, name, page)
    if (kvMethods.has(name))
      return page.startsWith('api/') ? undefined : memberUrl('kv', name, page)
    const symbol = exportNamed(name, page)
    if (symbol === undefined || plainWords.has(name) || name === 'Kv') return symbol?.url
    if (memberNames.has(name)) return undefined
    if (/[a-z\d][A-Z]/.test(name)) return symbol.url
    return call !== undefined && !everydayNames.test(symbol.entryPoint) ? symbol.url : undefined
  }
}

/**
 * The markdown-it plugin. Decision records get no links, because they use the names of their time.
 * @param {import('vitepress').MarkdownRenderer} markdown
 * @param {Resolver} resolve
 */
export function symbolLinks(markdown, resolve) {
  markdown.core.ruler.push('symbol-links', ({ tokens, env, Token }) => {
    const page = env.relativePath ?? ''
    if (page.startsWith('adr/')) return
    for (const [index, block] of tokens.entries()) {
      if (block.children === null || tokens[index - 1]?.type === 'heading_open') continue
      let isInLink = false
      block.children = block.children.flatMap((token) => {
        const html = token.type === 'html_inline' ? token.content : ''
        if (token.type === 'link_open' || html.startsWith('<a ')) isInLink = true
        if (token.type === 'link_close' || html === '</a>') isInLink = false
        const url = token.type === 'code_inline' && !isInLink && resolve(token.content, page)
        if (!url || `${url}.md` === `/${page}`) return [token]
        const open = new Token('link_open', 'a', 1)
        open.attrSet('class', 'symbol')
        open.attrSet('href', url)
        return [open, token, new Token('link_close', 'a', -1)]
      })
    }
  })
}
