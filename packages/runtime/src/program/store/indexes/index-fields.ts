// The declaration of a secondary index is a list of fields. A field is a path such as `author.id`,
// and ends with `[]` if it names the elements of an array.
const FIELDS_MAX = 8
const FIELD = /^[^.[\]]{1,64}(\.[^.[\]]{1,64}){0,3}(\[\])?$/

/** Whether `fields` is a valid declaration of an index. */
export function isFieldList(fields: unknown): fields is readonly string[] {
  if (!Array.isArray(fields) || fields.length === 0 || fields.length > FIELDS_MAX) return false
  if (!fields.every((field) => typeof field === 'string' && FIELD.test(field))) return false
  return new Set(fields).size === fields.length && fields.filter(isArrayField).length <= 1
}

export function pathOf(field: string): readonly string[] {
  return (isArrayField(field) ? field.slice(0, -2) : field).split('.')
}

export function isArrayField(field: string): boolean {
  return field.endsWith('[]')
}
