/** `ssl.principal.mapping.rules` (KIP-371): maps the distinguished name of a certificate to a user name. */

import type { RE2JS } from 're2js'
import { messageOf } from '../../common/errors.ts'

/** Returns null if no rule matches. */
export type PrincipalMapper = (distinguishedName: string) => string | null

const CONFIG = 'ssl.principal.mapping.rules'
/** The groups are the pattern, the replacement and the letter case. */
const RULE = /\s*(?:DEFAULT\s*|RULE:((?:\\.|[^\\/])*)\/((?:\\.|[^\\/])*)\/([LU]?)\s*)?(?:,|$)/y
/** An escaped character, a named group or a numbered group. */
const REFERENCE = /\\(.)|\$\{(\w+)\}|\$(\d+)/g

/** Rejects with a message that names the config. */
export async function parsePrincipalRules(text: string): Promise<PrincipalMapper> {
  const rules: PrincipalMapper[] = []
  for (let position = 0; position < text.length;) {
    RULE.lastIndex = position
    const match = RULE.exec(text)
    if (match === null)
      throw new Error(
        `${CONFIG}: "${text.slice(position).trim()}" is neither DEFAULT nor RULE:pattern/replacement/[LU]`,
      )
    const [whole, pattern, replacement = '', letterCase] = match
    position += whole.length
    if (pattern !== undefined) rules.push(ruleOf(await compile(pattern), replacement, letterCase))
    else if (whole.includes('DEFAULT')) rules.push((name) => name)
  }
  return (name) => rules.reduce<string | null>((mapped, rule) => mapped ?? rule(name), null)
}

/** RE2 runs in linear time, which matters because the client supplies the name. */
async function compile(pattern: string): Promise<RE2JS> {
  const re2 = await import('re2js')
  try {
    return re2.RE2JS.compile(pattern)
  } catch (error) {
    throw new Error(
      `${CONFIG}: "${pattern}" is not an RE2 pattern (${messageOf(error)}); lookaround and backreferences are not supported`,
    )
  }
}

/** The pattern must match the whole name. Kafka then replaces every match, as `String.replaceAll` does. */
function ruleOf(pattern: RE2JS, replacement: string, letterCase: string | undefined): PrincipalMapper {
  const unknown = [...replacement.matchAll(REFERENCE)].find(
    ([, , group]) => group !== undefined && !Object.hasOwn(pattern.namedGroups(), group),
  )
  if (unknown !== undefined) throw new Error(`${CONFIG}: ${unknown[0]} is not a group of its pattern`)
  return (name) => {
    if (!pattern.matcher(name).matches()) return null
    const matcher = pattern.matcher(name)
    const expand = (reference: string, escaped?: string, group?: string, digits = ''): string => {
      if (escaped !== undefined) return escaped
      if (group !== undefined) return matcher.group(group) ?? ''
      // The longest prefix of the digits that numbers a group is the reference. Without one, it is plain text.
      let length = digits.length
      while (length > 0 && Number(digits.slice(0, length)) > pattern.groupCount()) length--
      if (length === 0) return reference
      return (matcher.group(Number(digits.slice(0, length))) ?? '') + digits.slice(length)
    }
    let result = ''
    let end = 0
    while (matcher.find()) {
      result += name.slice(end, matcher.start()) + replacement.replace(REFERENCE, expand)
      end = matcher.end()
    }
    result += name.slice(end)
    if (letterCase === 'L') return result.toLowerCase()
    return letterCase === 'U' ? result.toUpperCase() : result
  }
}
