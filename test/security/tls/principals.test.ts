import { expect, it } from 'vitest'
import { distinguishedName } from '../../../src/security/tls/distinguished-name.ts'
import { parsePrincipalRules } from '../../../src/security/tls/principal-mapping.ts'
import { golden } from './golden.ts'

/** Java 17 garbles Teletex and BMP strings. */
const isGarbled = ({ name }: { readonly name: string }): boolean => /\ufffd|\\00/.test(name)

it('decodes Teletex and BMP strings', () => {
  const names = golden.subjects
    .filter(isGarbled)
    .map(({ certificate }) => distinguishedName(Buffer.from(certificate, 'base64')))
  expect(names).toEqual(['CN=名前,O=Müller', 'CN=*.example.com,O=plain'])
})

it.each(golden.subjects.filter((subject) => !isGarbled(subject)))(
  'prints $name as Java does',
  ({ certificate, name }) => {
    expect(distinguishedName(Buffer.from(certificate, 'base64'))).toBe(name)
  },
)

it.each(golden.mappings)('maps $name with $rules as Kafka does', async ({ rules, name, result }) => {
  const parsing = parsePrincipalRules(rules)
  if (result === '!NoMatchingRule') expect((await parsing)(name)).toBeNull()
  else if (result.startsWith('!')) await expect(parsing).rejects.toThrow('ssl.principal.mapping.rules: ')
  else expect((await parsing)(name)).toBe(result)
})

it('refuses lookahead, which RE2 lacks', async () => {
  await expect(parsePrincipalRules('RULE:^CN=(?!root)(.*)$/$1/')).rejects.toThrow('lookaround')
})
