/** Subject names. A context is a separate space of subjects and ids, written as a prefix: `:.staging:orders-value`. */

export const DEFAULT_CONTEXT = '.'
/** As a subject prefix, it matches the subjects of all contexts. */
export const ALL_CONTEXTS = ':*:'

export interface Subject {
  readonly context: string
  /** Empty if the text names only a context. */
  readonly name: string
  /** As it is stored: the default context has no prefix. */
  readonly qualified: string
}

export function subjectIn(context: string, name: string): Subject {
  return { context, name, qualified: context === DEFAULT_CONTEXT ? name : `:${context}:${name}` }
}

/** A name without a prefix belongs to `context`. */
export function parseSubject(text: string, context = DEFAULT_CONTEXT): Subject {
  if (!text.startsWith(':.')) return subjectIn(context, text)
  const end = text.indexOf(':', 1)
  return end < 0 ? subjectIn(text.slice(1), '') : subjectIn(text.slice(1, end), text.slice(end + 1))
}

export function prefixMatcher(prefix: string): (subject: Subject) => boolean {
  if (prefix.startsWith(ALL_CONTEXTS)) return ({ name }) => name.startsWith(prefix.slice(ALL_CONTEXTS.length))
  const wanted = parseSubject(prefix)
  return ({ context, name }) => context === wanted.context && name.startsWith(wanted.name)
}
