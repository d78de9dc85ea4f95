// The API gate: every export, member and option has a comment, every link resolves, every type in a
// signature is exported, and the functions that users call have examples and a place in the index.
import { ReflectionKind } from 'typedoc'
import { markdownOf, sentenceOf } from './comments.mjs'
import { groupProblems } from './coverage.mjs'
import { packages, unscoped } from './packages.mjs'
import { commentOf, exportsOf, isFunction, isInternal } from './symbols.mjs'
import { taskGroupsOf } from './task-groups.mjs'
import { optionsOf } from './types.mjs'

/** @import { Application, DeclarationReflection, ProjectReflection, Reflection } from 'typedoc' */

const needsExamples =
  /^(?:quorate|kv|log|blobs|ring|raft|paxos|runtime|cluster|(?:storage|transport)-\w+)(?:\/|$)/

/**
 * Reports each problem as a warning of `app.logger`.
 * @param {Application} app
 * @param {ProjectReflection} project
 */
export function validate(app, project) {
  const names = packages.map(({ name }) => name)
  // The comment above an inline type explains its fields. `Partial` turns a method into a property,
  // and leaves the comment on its signature.
  const explained = project
    .getReflectionsByKind(ReflectionKind.Property)
    .filter(
      (member) =>
        !member.hasComment() && (isInline(member) || (member.isDeclaration() && commentOf(member))),
    )
    .map((member) => member.getFriendlyFullName())
  app.options.setValue('intentionallyNotDocumented', [...new Set(explained)])
  app.options.setValue('packagesRequiringDocumentation', names)
  app.options.setValue('validation', { notDocumented: true, invalidLink: true, notExported: false })
  app.validate(project)

  // TypeDoc looks for missing exports only in the package that the project is named after.
  app.options.setValue('validation', {
    notDocumented: false,
    invalidLink: false,
    notExported: true,
  })
  for (const name of names) {
    project.packageName = name
    app.validate(project)
  }

  for (const symbol of new Set(withoutExample(project)))
    app.logger.warn(`${symbol.getFullName()} must have an @example`)
  for (const option of new Set(withoutDescription(project)))
    app.logger.warn(`the option ${option} must have a description`)
  for (const problem of (project.children ?? []).flatMap(indexProblems)) app.logger.warn(problem)
}

/** @param {DeclarationReflection} entryPoint */
function indexProblems(entryPoint) {
  const values = [ReflectionKind.Function, ReflectionKind.Class, ReflectionKind.Variable]
  const exported = exportsOf(entryPoint).map((one) => ({
    name: one.name,
    mustBeListed: one.kindOf(values) && !isInternal(one),
  }))
  return groupProblems(entryPoint.name, taskGroupsOf(unscoped(entryPoint.name)), exported)
}

/**
 * The options of functions and methods that neither have a description, nor are named in that of their parameter.
 * @param {ProjectReflection} project
 */
function withoutDescription(project) {
  return Object.values(project.reflections)
    .filter((one) => one.isParameter())
    .flatMap((parameter) =>
      (optionsOf(parameter) ?? [])
        .filter((option) => sentenceOf(commentOf(option)) === '')
        .filter(({ name }) => !markdownOf(parameter.comment?.summary).includes(`\`${name}\``))
        .map(({ name }) => `${name} of ${parameter.parent?.getFriendlyFullName()}`),
    )
}

/** @param {ProjectReflection} project */
function withoutExample(project) {
  return (project.children ?? [])
    .filter(({ name }) => needsExamples.test(unscoped(name)))
    .flatMap(exportsOf)
    .filter((symbol) => isFunction(symbol) && !isInternal(symbol))
    .filter((symbol) => commentOf(symbol)?.getTag('@example') === undefined)
}

/**
 * Whether a field belongs to an object type without a name: a variant of a union, say.
 * @param {Reflection} member
 */
function isInline(member) {
  const literal = member.parent
  if (literal?.kind !== ReflectionKind.TypeLiteral) return false
  // TypeDoc asks nothing of parameters, and objects to a name on the list that it never asks for.
  for (let at = literal.parent; at !== undefined; at = at.parent) {
    if (at.kindOf(ReflectionKind.Parameter)) return false
  }
  const owner = /** @type {DeclarationReflection} */ (literal.parent)
  return owner.kind !== ReflectionKind.TypeAlias || owner.type?.type !== 'reflection'
}
