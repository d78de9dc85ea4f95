// Classifies the symbols of the API reference, and gives each symbol and member its address.
// Internals are marked here because an `@internal` tag in the source would remove their pages.
import { ReflectionKind } from 'typedoc'
import { unscoped } from './packages.mjs'

/** @import { Comment, DeclarationReflection as Declaration, Reflection } from 'typedoc' */

/** Source files whose exports exist for other Quorate packages, tools or tests. */
const internalFiles = [
  /^blobs\/src\/blocks\//,
  /^cluster\/src\/identity\/offline\./,
  /^kv\/src\/(machine|recovery)\//,
  /^kv\/src\/embedded\/service-access\./,
  /^log\/src\/recovery\//,
  /^(raft|paxos)\/src\/wire\//,
  /^runtime\/src\/(api\/guard|host\/leave-guards|host\/record-storage)\./,
]

/** Types in those files that applications use in options and results. */
const publicNames = new Set(['HistoryLimits', 'RangeJson'])

/** A type that inherits more methods than this links to the methods instead of repeating them. */
const INHERITED_METHODS_MAX = 6

/**
 * The symbols that an entry point exports, including re-exports, sorted by name.
 * @param {Declaration} entryPoint
 */
export function exportsOf(entryPoint) {
  return (entryPoint.children ?? [])
    .map((child) => (child.isReference() ? child.getTargetReflectionDeep() : child))
    .filter((child) => child.isDeclaration())
    .toSorted((a, b) => a.name.localeCompare(b.name, 'en'))
}

/**
 * The overloads of a function, a method, or a constant or property with a function type.
 * @param {Declaration} symbol
 */
export function signaturesOf({ signatures, type }) {
  return signatures ?? (type?.type === 'reflection' ? type.declaration.signatures : []) ?? []
}

/**
 * @param {Declaration} symbol
 * @returns {Comment | undefined}
 */
export function commentOf(symbol) {
  const first = (signaturesOf(symbol)[0] ?? symbol.getSignature)?.comment
  return first?.summary.length ? first : (symbol.comment ?? first)
}

/** @param {Declaration} symbol */
export function isFunction(symbol) {
  const isValue = symbol.kindOf([ReflectionKind.Function, ReflectionKind.Variable])
  return isValue && signaturesOf(symbol).length > 0
}

/** @param {Reflection} symbol */
export function isType(symbol) {
  return symbol.kindOf([ReflectionKind.Interface, ReflectionKind.TypeAlias, ReflectionKind.Class])
}

/** @param {Reflection} member */
export function isMethod(member) {
  return member.kindOf([ReflectionKind.Method, ReflectionKind.Constructor])
}

/**
 * Whether a symbol is exported only for other Quorate packages, tools or tests.
 * @param {Declaration} symbol
 */
export function isInternal(symbol) {
  const id = symbol.project.getSymbolIdFromReflection(symbol)
  if (id === undefined || publicNames.has(symbol.name)) return false
  const file = `${unscoped(id.packageName)}/${id.packagePath}`
  return internalFiles.some((pattern) => pattern.test(file))
}

/**
 * The inherited method that documents a member, or `undefined` if the member's own page does.
 * `Kv` of `quorate` is the application's type (ADR 90), and documents every method.
 * @param {Declaration} member
 * @returns {Declaration | undefined}
 */
export function documentedBy(member) {
  const owner = member.parent
  const origin = member.inheritedFrom?.reflection
  if (!isMethod(member) || !owner?.isDeclaration() || !origin?.isDeclaration()) return undefined
  if (owner.getFullName() === 'quorate.Kv') return undefined
  const inherited = owner.children?.filter((one) => isMethod(one) && one.inheritedFrom) ?? []
  return inherited.length > INHERITED_METHODS_MAX ? (documentedBy(origin) ?? origin) : undefined
}

/**
 * A lowercase anchor, like those of the manual's headings.
 * @param {Reflection} member
 */
export function anchorOf(member) {
  return member.name.toLowerCase().replaceAll(/[^a-z\d]/g, '')
}

/**
 * The address in the site. Types have a folder of their own, because `hashRing` and `HashRing`
 * are one name to VitePress and to some file systems.
 * @param {Reflection} target
 * @returns {string}
 */
export function urlOf(target) {
  if (target.isReference()) return urlOf(target.getTargetReflectionDeep())
  const { parent, name } = target
  if (parent === undefined) return '/api/'
  if (parent.isProject()) return `/api/${unscoped(name)}/`
  if (parent.kindOf(ReflectionKind.Module))
    return `${urlOf(parent)}${isType(target) ? 'types/' : ''}${name}`
  if (!target.isDeclaration() || !isType(parent) || target.kindOf(ReflectionKind.TypeLiteral))
    return urlOf(parent)
  const origin = documentedBy(target)
  return origin === undefined ? `${urlOf(parent)}#${anchorOf(target)}` : urlOf(origin)
}
