// The page of one symbol, as Markdown blocks. Functions and methods share one order: sentence,
// example, signature, parameters, result, errors, type parameters.
import { ReflectionKind, ReflectionType } from 'typedoc'
import { introduction, markdownOf, sentenceOf, tagged } from './comments.mjs'
import { link, section, summaryList } from './markup.mjs'
import { anchorOf, commentOf, documentedBy, isFunction, isMethod } from './symbols.mjs'
import { isInternal, signaturesOf, urlOf } from './symbols.mjs'
import { definitionText, fieldsOf, optionsOf, signatureText } from './types.mjs'
import { typeHtml, typeText } from './types.mjs'

/** @import { DeclarationReflection as Declaration, ParameterReflection as Parameter } from 'typedoc' */
/** @import { Comment, SignatureReflection as Signature, SomeType } from 'typedoc' */
/** @import { Section } from './markup.mjs' */

/**
 * A part of a method, which stays out of the page's outline.
 * @type {Section}
 */
const labelled = (title, blocks) =>
  blocks.length === 0 ? [] : [`<p class="api-label">${title}</p>`, ...blocks]

/**
 * @param {Declaration} symbol
 * @param {Declaration[]} entryPoints those that export the symbol
 * @param {string[]} related the blocks that follow the introduction
 */
export function symbolPage(symbol, entryPoints, related) {
  const kind = isFunction(symbol) ? 'Function' : ReflectionKind.singularString(symbol.kind)
  const badge = isInternal(symbol) ? ' <span class="api-badge">internal</span>' : ''
  const body = isFunction(symbol) ? overloads(symbol, section) : typeBlocks(symbol)
  const firstSection = body.findIndex((block) => block.startsWith('## '))
  return [
    `<p class="api-origin">${kind} in ${entryPoints.map(link).join(', ')}${badge}</p>`,
    `# ${symbol.name} {#page-title}`,
    isInternal(symbol)
      ? '::: info Internal\nExported for other Quorate packages and tools.\n:::'
      : '',
    ...body.toSpliced(firstSection === -1 ? body.length : firstSection, 0, ...related),
  ]
}

/** @param {Declaration} symbol a type or a constant */
function typeBlocks(symbol) {
  const { children = [], extendedTypes = [], type } = symbol
  const methods = children.filter((one) => isMethod(one) && documentedBy(one) === undefined)
  const inherited = children.filter((one) => documentedBy(one) !== undefined)
  const properties = [
    ...ordered(children.filter((one) => !isMethod(one))).flatMap((one) =>
      field(one, anchorOf(one)),
    ),
    ...(type?.type === 'intersection'
      ? ordered(fieldsOf(type)).flatMap((one) => field(one))
      : inlineFields(type)),
  ]
  const calls = (symbol.signatures ?? []).flatMap((one) => [
    ...introduction(one.comment),
    fence(signatureText('', one)),
  ])
  const indexes = (symbol.indexSignatures ?? []).map((one) =>
    fence(`[key: ${typeText(one.parameters?.[0]?.type)}]: ${typeText(one.type)}`),
  )
  return [
    ...introduction(commentOf(symbol)),
    ...(methods.length > 4 ? linkList(ordered(methods)) : []),
    ...section('Definition', type === undefined ? [...calls, ...indexes] : definition(symbol)),
    ...section('Properties', properties),
    ...section('Methods', methodBlocks(methods.filter(({ flags }) => !flags.isOptional))),
    ...section('Optional methods', methodBlocks(methods.filter(({ flags }) => flags.isOptional))),
    ...section('Inherited methods', summaryList(inherited.map(methodRow))),
    ...section(
      'Extends',
      extendedTypes.map((one) => `<p>${typeHtml(one)}</p>`),
    ),
    ...typeParameters(symbol),
  ]
}

/**
 * @param {Declaration} method
 * @returns {[name: string, url: string, summary: string]}
 */
function methodRow(method) {
  return [method.name, urlOf(method), sentenceOf(commentOf(method))]
}

/** @param {Declaration[]} methods */
function methodBlocks(methods) {
  return ordered(methods).flatMap((one) => [
    `### ${one.name} {#${anchorOf(one)}}`,
    ...overloads(one, labelled),
  ])
}

/** @param {Declaration} symbol a type alias or a constant */
function definition(symbol) {
  const { type } = symbol
  const links = [...new Set(typeHtml(type).match(/<a .*?<\/a>/g))]
  const variants =
    type?.type === 'union'
      ? (type.elementSummaries ?? []).flatMap((parts, index) =>
          parts.length === 0 ? [] : entry(typeHtml(type.types[index]), [markdownOf(parts)]),
        )
      : []
  return [
    fence(definitionText(symbol)),
    links.length === 0 ? '' : `<p>See ${links.join(', ')}.</p>`,
    ...variants,
  ]
}

/**
 * Every overload. Later overloads omit the text and parameters that an earlier one has shown.
 * @param {Declaration} symbol
 * @param {Section} firstSection
 */
function overloads(symbol, firstSection) {
  const name = isFunction(symbol)
    ? `function ${symbol.name}`
    : `${symbol.flags.isStatic ? 'static ' : ''}${symbol.name}${symbol.flags.isOptional ? '?' : ''}`
  /** @type {Set<string>} */
  const shown = new Set()
  /** @type {(blocks: string[]) => string[]} */
  const once = (blocks) => {
    if (shown.has(blocks.join())) return []
    shown.add(blocks.join())
    return blocks
  }
  return signaturesOf(symbol).flatMap((signature, index) => {
    const part = index === 0 ? firstSection : labelled
    const comment = signature.comment?.summary.length
      ? signature.comment
      : (symbol.comment ?? signature.comment)
    const text = once(introduction(comment))
    const code = fence(signatureText(name, signature))
    const parameters = (signature.parameters ?? []).flatMap((one) => {
      const isNew = once([one.name, typeText(one.type)]).length > 0
      return isNew || one.comment ? once(field(one, undefined, once(optionFields(one)))) : []
    })
    return [
      ...(index === 0
        ? [...text, ...part('Signature', [code, ...overloadList(symbol)])]
        : firstSection(`Overload ${index + 1}`, [...text, code])),
      ...part('Parameters', parameters),
      ...part('Returns', once(result(signature))),
      ...part('Errors', once(errors(comment))),
      ...once(typeParameters(signature)),
    ]
  })
}

/**
 * Links to the later overloads of a function, which can be far down its page.
 * @param {Declaration} symbol
 */
function overloadList(symbol) {
  const later = isFunction(symbol) ? signaturesOf(symbol).slice(1) : []
  return summaryList(
    later.map(({ comment }, at) => [
      `Overload ${at + 2}`,
      `#section-overload-${at + 2}`,
      sentenceOf(comment),
    ]),
  )
}

/**
 * The result, if there is a description or a link to add to the signature.
 * @param {Signature} signature
 */
function result({ type, comment }) {
  const html = typeHtml(type)
  const text = [...tagged(comment, '@returns'), ...inlineFields(type)]
  return text.length > 0 || html.includes('<a ') ? entry(html, text) : []
}

/** @param {Comment | undefined} comment */
function errors(comment) {
  const items = tagged(comment, '@throws').map((text) => `- ${text.replaceAll('\n', '\n  ')}`)
  return items.length === 0 ? [] : [items.join('\n')]
}

/** @param {Parameter} parameter */
function optionFields(parameter) {
  const options = optionsOf(parameter)
  return options ? ordered(options).flatMap((one) => field(one)) : inlineFields(parameter.type)
}

/**
 * The documented fields of object types that have no page of their own.
 * @param {SomeType | undefined} type
 * @returns {string[]}
 */
function inlineFields(type) {
  if (type?.type === 'union' || type?.type === 'intersection')
    return type.types.flatMap(inlineFields)
  if (type?.type === 'array') return inlineFields(type.elementType)
  if (type?.type === 'typeOperator') return inlineFields(type.target)
  if (type?.type !== 'reflection') return []
  return ordered(fieldsOf(type)).flatMap((one) => (commentOf(one) === undefined ? [] : field(one)))
}

/**
 * A property or parameter with its type, description and default.
 * @param {Declaration | Parameter} value
 * @param {string} [anchor]
 * @param {string[]} nested the value's own fields
 */
function field(value, anchor, nested = inlineFields(value.type)) {
  const member = value.isDeclaration() ? value : undefined
  const comment = member === undefined ? value.comment : commentOf(member)
  const type = value.type ?? member?.getSignature?.type ?? (member && new ReflectionType(member))
  const initial = member === undefined ? value.defaultValue : undefined
  const isOptional = value.flags.isOptional || initial !== undefined
  // TypeDoc puts a default without backticks into a code block, and elides long initializers.
  const defaults = tagged(comment, '@defaultValue').map((text) =>
    text.replaceAll(/^```ts\n|\n```$/g, ''),
  )
  if (initial !== undefined && !['...', '{}'].includes(initial)) defaults.push(`\`${initial}\``)
  return entry(
    `<code class="api-name">${value.name}${isOptional ? '?' : ''}</code> ${typeHtml(type)}`,
    [
      ...introduction(comment),
      ...defaults.map((text) => `**Default:** ${text}`),
      ...labelled('Errors', errors(comment)),
      ...nested,
    ],
    anchor,
  )
}

/** @param {Declaration | Signature} owner */
function typeParameters(owner) {
  const blocks = (owner.typeParameters ?? []).flatMap((one) => {
    const bound = one.type === undefined ? '' : ` extends ${typeHtml(one.type)}`
    const byDefault = one.default === undefined ? '' : ` = ${typeHtml(one.default)}`
    return entry(
      `<code class="api-name">${one.name}</code>${bound}${byDefault}`,
      introduction(one.comment),
    )
  })
  if (blocks.length === 0) return []
  return [
    '<details class="api-generics"><summary>Type parameters</summary>',
    ...blocks,
    '</details>',
  ]
}

/**
 * Required members, then optional ones: the type's own, the inherited, and those that every call
 * has. Otherwise the order is that of the source.
 * @param {Declaration[]} members
 */
function ordered(members) {
  /** @type {(member: Declaration) => number} */
  const rank = (member) => {
    if (!member.flags.isOptional) return 0
    if (['signal', 'timeoutMs'].includes(member.name)) return 3
    return member.inheritedFrom === undefined ? 1 : 2
  }
  return members.toSorted((a, b) => rank(a) - rank(b))
}

/**
 * @param {string} head HTML
 * @param {string[]} blocks
 * @param {string} [anchor]
 */
function entry(head, blocks, anchor) {
  const id = anchor === undefined ? '' : ` id="${anchor}"`
  return [`<div class="api-field"${id}><p>${head}</p>`, ...blocks, '</div>']
}

/** @param {Declaration[]} members */
function linkList(members) {
  return members.length === 0 ? [] : [`<p class="api-links">${members.map(link).join(' ')}</p>`]
}

/** @param {string} code */
function fence(code) {
  return `\`\`\`ts\n${code}\n\`\`\``
}
