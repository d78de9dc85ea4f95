// Prints types and signatures, and finds the fields of an options type.
import { makeRecursiveVisitor, ReflectionKind } from 'typedoc'
import { displayTypes, unwrapped } from './display-types.mjs'
import { errorUrl } from './error-codes.mjs'
import { commentOf, exportsOf, isType, urlOf } from './symbols.mjs'

/** @import { DeclarationReflection as Declaration, SignatureReflection as Signature } from 'typedoc' */
/** @import { ParameterReflection as Parameter, ReferenceType, SomeType, TypeContext } from 'typedoc' */

/** Longer signatures and unions get one line per parameter or variant. */
const LINE_LENGTH_MAX = 76

/**
 * A type as source text. TypeDoc's `toString` omits the `?` and `...` of inline types.
 * @param {SomeType | undefined} type
 * @param {TypeContext} context decides whether the type needs parentheses
 * @returns {string}
 */
export function typeText(type, context = 'none') {
  if (type === undefined) return 'unknown'
  const display = displayTypes.get(type)
  if (display !== undefined) return display.text
  if (unwrapped(type) !== type) return typeText(unwrapped(type), context)
  const text =
    type.visit({
      reference: (reference) => reference.name + angled(writtenArguments(reference)),
      union: ({ types }) => types.map((one) => typeText(one, 'unionElement')).join(' | '),
      intersection: ({ types }) =>
        types.map((one) => typeText(one, 'intersectionElement')).join(' & '),
      array: ({ elementType }) => `${typeText(elementType, 'arrayElement')}[]`,
      typeOperator: ({ operator, target }) =>
        `${operator} ${typeText(target, 'typeOperatorTarget')}`,
      literal: ({ value }) => (typeof value === 'string' ? `'${value}'` : undefined),
      reflection: ({ declaration }) => inlineText(declaration),
    }) ?? type.toString()
  const isArrow = type.type === 'reflection' && !text.startsWith('{')
  const isEnclosed = isArrow ? context !== 'none' : type.needsParenthesis(context)
  return isEnclosed ? `(${text})` : text.replaceAll('Uint8Array<ArrayBufferLike>', 'Uint8Array')
}

/**
 * A type as inline code, in which documented names and error codes are links.
 * @param {SomeType | undefined} type
 */
export function typeHtml(type) {
  const urls = new Map(namesIn(type))
  // The names in a display type are those of its entry point.
  let scope = type && displayTypes.get(type)?.owner
  while (scope !== undefined && !scope.kindOf(ReflectionKind.Module)) scope = scope.parent
  for (const one of scope?.isDeclaration() ? exportsOf(scope) : [])
    if (isType(one)) urls.set(one.name, urlOf(one))
  const html = typeText(type)
    .replaceAll('&', '&amp;')
    .replaceAll('<', '&lt;')
    .replaceAll(/\w+/g, (word) => {
      const url = urls.get(word) ?? errorUrl(word)
      return url === undefined ? word : `<a href="${url}">${word}</a>`
    })
  return `<code class="api-type">${html}</code>`
}

/**
 * The documented names in a type with their addresses, including those in callbacks and inline objects.
 * @param {SomeType | undefined} type
 * @returns {[name: string, url: string][]}
 */
function namesIn(type) {
  /** @type {[name: string, url: string][]} */
  const names = []
  type?.visit(
    makeRecursiveVisitor({
      reference({ name, reflection }) {
        if (reflection?.parent?.kindOf(ReflectionKind.Module)) names.push([name, urlOf(reflection)])
      },
      reflection({ declaration }) {
        const members = [declaration, ...(declaration.children ?? [])]
        const calls = members.flatMap((one) => [
          ...(one.signatures ?? []),
          ...(one.indexSignatures ?? []),
        ])
        const parts = [...members, ...calls, ...calls.flatMap((one) => one.parameters ?? [])]
        names.push(...parts.flatMap((one) => namesIn(one.type)))
      },
    }),
  )
  return names
}

/**
 * A signature. Its type parameters have only their names, because their bounds can be long.
 * @param {string} name
 * @param {Signature} signature
 */
export function signatureText(name, signature) {
  const parameters = parameterTexts(signature)
  const result = typeText(signature.type)
  const head = name + angled(signature.typeParameters?.map((one) => one.name) ?? [])
  const line = `${head}(${parameters.join(', ')}): ${result}`
  if (line.length <= LINE_LENGTH_MAX || parameters.length === 0) return line
  return `${head}(\n${parameters.map((one) => `  ${one},\n`).join('')}): ${result}`
}

/** @param {Declaration} symbol a type alias or a constant */
export function definitionText(symbol) {
  const { name, type, typeParameters = [] } = symbol
  if (symbol.kindOf(ReflectionKind.Variable)) return `const ${name}: ${typeText(type)}`
  const head = `type ${name}${angled(typeParameters.map((one) => one.name))} =`
  const line = `${head} ${typeText(type)}`
  if (line.length <= LINE_LENGTH_MAX) return line
  if (type?.type === 'union') return head + variantLines(type.types, '  ')
  if (type?.type !== 'intersection') return line
  const parts = type.types.map((one) =>
    one.type === 'union'
      ? `(${variantLines(one.types, '    ')}\n  )`
      : typeText(one, 'intersectionElement'),
  )
  return [head, ...parts].join('\n  & ')
}

/**
 * @param {SomeType[]} variants
 * @param {string} indent
 */
function variantLines(variants, indent) {
  return variants.map((one) => `\n${indent}| ${typeText(one, 'unionElement')}`).join('')
}

/**
 * The options in a parameter, or `undefined` if the parameter is not an object of options.
 * @param {Parameter} parameter
 */
export function optionsOf({ name, type }) {
  const isOptions =
    /options/i.test(name) || /^(?:\w*Options|StateDefinition)\b/.test(typeText(type))
  return isOptions ? fieldsOf(type) : undefined
}

/**
 * The fields of an object type, through aliases, intersections, `Omit` and `Pick`. A union has
 * fields only if exactly one variant has.
 * @param {SomeType | undefined} type
 * @param {Declaration[]} aliases those being expanded, which a recursive type names again
 * @returns {Declaration[]}
 */
export function fieldsOf(type, aliases = []) {
  if (unwrapped(type) !== type) return fieldsOf(unwrapped(type), aliases)
  if (type?.type === 'reflection') return type.declaration.children ?? []
  if (type?.type === 'intersection') {
    /** @type {Map<string, Declaration>} */
    const fields = new Map()
    // A later part may narrow a field, for example to make the field required.
    for (const field of type.types.flatMap((one) => fieldsOf(one, aliases)))
      if (!fields.has(field.name) || commentOf(field) !== undefined) fields.set(field.name, field)
    return [...fields.values()]
  }
  if (type?.type === 'union') {
    const variants = type.types.map((one) => fieldsOf(one, aliases)).filter((one) => one.length > 0)
    return variants.length === 1 ? variants.flat() : []
  }
  if (type?.type !== 'reference') return []
  const { name, reflection, typeArguments: [base, keys] = [] } = type
  if (reflection?.isDeclaration() && !aliases.includes(reflection))
    return reflection.children ?? fieldsOf(reflection.type, [...aliases, reflection])
  if ((name !== 'Omit' && name !== 'Pick') || !typeText(keys).startsWith("'")) return []
  return fieldsOf(base, aliases).filter(
    (field) => typeText(keys).includes(`'${field.name}'`) === (name === 'Pick'),
  )
}

/**
 * Type arguments without the defaults that the compiler adds.
 * @param {ReferenceType} reference
 */
function writtenArguments({ name, reflection, typeArguments = [] }) {
  const texts = typeArguments.map((one) => typeText(one))
  if (/^(?:Async)?Itera/.test(name) && texts.slice(1).join() === 'any,any') return texts.slice(0, 1)
  const parameters = reflection?.isDeclaration() ? reflection.typeParameters : undefined
  const isDefault = texts.map((text, at) => text === parameters?.[at]?.default?.toString())
  return texts.slice(0, isDefault.lastIndexOf(false) + 1)
}

/** @param {string[]} names */
function angled(names) {
  return names.length === 0 ? '' : `<${names.join(', ')}>`
}

/** @param {Signature} signature */
function parameterTexts({ parameters = [] }) {
  return parameters.map(({ name, flags, type, defaultValue }) => {
    const mark = flags.isOptional || defaultValue !== undefined ? '?' : ''
    return `${flags.isRest ? '...' : ''}${name}${mark}: ${typeText(type)}`
  })
}

/** @param {Declaration} literal an object or function type without a name, or a method */
function inlineText({ signatures: [call] = [], children = [], indexSignatures = [] }) {
  if (call !== undefined) return `(${parameterTexts(call).join(', ')}) => ${typeText(call.type)}`
  /** @type {string[]} */
  const members = [
    ...indexSignatures.map((one) => `[${parameterTexts(one).join()}]: ${typeText(one.type)}`),
    ...children.map((one) => {
      const text = one.signatures === undefined ? typeText(one.type) : inlineText(one)
      return `${one.name}${one.flags.isOptional ? '?' : ''}: ${text}`
    }),
  ]
  return members.length === 0 ? '{}' : `{ ${members.join('; ')} }`
}
