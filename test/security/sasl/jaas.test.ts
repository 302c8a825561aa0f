import { expect, test } from 'vitest'
import { parseJaasConfig, parseJaasFile } from '../../../src/security/sasl/jaas.ts'
import { jaasFileIn } from '../../../src/security/sasl/login-modules.ts'

const PLAIN = 'org.apache.kafka.common.security.plain.PlainLoginModule'

test.each([
  ['username="a" password="b";', 'b'],
  ["username='a' password='b\"c'", 'b"c'],
  ['username = a password = b-1.x ;', 'b-1.x'],
  ['username="a"\r\n\t/* c */ password="// ;=#"; // d', '// ;=#'],
  [String.raw`username="a" password="\"\\\101\t";`, '"\\A\t'],
])('reads the options %s', (options, password) => {
  const module = parseJaasConfig(`${PLAIN} required ${options}`)
  expect(module.name).toBe('PlainLoginModule')
  expect(Object.fromEntries(module.options)).toEqual({ username: 'a', password })
})

test.each([
  ['M password="hunter2";', 'expected "required" after the login module at line 1, column 3'],
  ['M required\n password="hunter2;', 'unterminated string at line 2, column 11'],
  ['M required password=“hunter2”;', 'straight double quotes'],
  ['M required password=hunter2#3;', 'straight double quotes'],
  ['M required password=my hunter2;', 'expected "="'],
  ['M required; hunter2 required;', 'the end after one login module'],
  ['M required /* hunter2', 'unterminated comment'],
])('refuses %s without quoting it', (text, message) => {
  expect(() => parseJaasConfig(text)).toThrow(message)
  expect(() => parseJaasConfig(text)).not.toThrow('hunter2')
})

test('reads the sections of a file', () => {
  const sections = parseJaasFile(
    `KafkaServer { A required; b.B optional x="1"; };\nsasl_ssl.KafkaServer {\n C required }`,
  )
  expect([...sections].map(([name, modules]) => [name, modules.map((module) => module.name)])).toEqual([
    ['KafkaServer', ['A', 'B']],
    ['sasl_ssl.KafkaServer', ['C']],
  ])
  expect(() => parseJaasFile('A {}; A {};')).toThrow('a section is repeated')
  expect(() => parseJaasFile('A { M required a="b"')).toThrow('line 1')
})

test.each([
  ['-Xmx1g -Djava.security.auth.login.config=/etc/jaas.conf -Dx=y', '/etc/jaas.conf'],
  ['-Djava.security.auth.login.config=="/my files/jaas.conf"', '/my files/jaas.conf'],
  ['-Xmx1g', undefined],
])('finds the file in %s', (options, path) => {
  expect(jaasFileIn(options)).toBe(path)
})
