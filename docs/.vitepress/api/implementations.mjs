// Finds the functions and constants that implement an interface, from the types that they return.
import { ReflectionKind } from 'typedoc'
import { isInternal, isMethod, isType, signaturesOf } from './symbols.mjs'
import { typeText } from './types.mjs'

/** @import { DeclarationReflection as Declaration, SomeType } from 'typedoc' */

/**
 * The documented types that a value has, through promises and intersections.
 * @param {SomeType | undefined} type
 * @returns {Declaration[]}
 */
export function namedTypes(type) {
  if (type?.type === 'intersection') return type.types.flatMap(namedTypes)
  if (type?.type !== 'reference') return []
  if (type.name === 'Promise') return namedTypes(type.typeArguments?.[0])
  return type.reflection?.isDeclaration() && isType(type.reflection) ? [type.reflection] : []
}

/**
 * The documented types that a function or method returns, or that a constant or property has.
 * @param {Declaration} symbol
 */
export function resultsOf(symbol) {
  const signatures = signaturesOf(symbol)
  return (signatures.length > 0 ? signatures : [symbol]).flatMap(({ type }) => namedTypes(type))
}

/**
 * Whether a type is an interface with methods of its own, and not plain data.
 * @param {Declaration} type
 */
export function hasBehaviour(type) {
  const methods = type.children?.filter((one) => isMethod(one) && !one.inheritedFrom) ?? []
  return type.kindOf(ReflectionKind.Interface) && methods.length > 0
}

/**
 * The interfaces that a type is or extends, or that the result of a function or a constant is or extends.
 * @param {Declaration} symbol
 * @returns {Declaration[]}
 */
export function interfacesOf(symbol) {
  if (!isType(symbol)) return resultsOf(symbol).flatMap(interfacesOf)
  const bases = [...(symbol.extendedTypes ?? []), ...(symbol.implementedTypes ?? [])]
  return [symbol, ...bases.flatMap(namedTypes).flatMap(interfacesOf)].filter(hasBehaviour)
}

/**
 * The interfaces that the methods of a type create, as `HostStorage.group` creates a `LogStorage`.
 * @param {Declaration} type
 */
export function productsOf(type) {
  const results = (type.children ?? []).filter(isMethod).flatMap(resultsOf)
  return [...new Set(results)].filter((one) => hasBehaviour(one) && one !== type)
}

/**
 * Whether a symbol is a function or constant that applications should use as an implementation.
 * A function that only restores a saved value is not.
 * @param {Declaration} symbol
 */
export function isImplementation(symbol) {
  const input = signaturesOf(symbol)[0]?.parameters?.[0]?.type
  const restores = /^(?:\w+Json|Uint8Array)$/.test(typeText(input))
  return !isType(symbol) && !restores && !isInternal(symbol)
}
