/** Which edits of a URL keep the password that it hides. */
import { expect, it } from 'vitest'
import { ConnectorSecrets } from '../../src/admin-tools/connector-secrets.ts'

it.each([
  ['db://u:one@a?password=two', 'db://u:[hidden]@b?password=[hidden]', 'db://u:one@b?password=two'],
  ['db://u:one@a?password=two', 'db://u:new@a?password=[hidden]', 'db://u:new@a?password=two'],
  ['db://u:one@a?password=two', 'db://a?password=[hidden]', 'db://a?password=[hidden]'],
  ['db://a?password=a/b', 'db://u:[hidden]@a', 'db://u:[hidden]@a'],
])('with %s stored, makes %s into %s', (stored, edited, expected) => {
  const secrets = new ConnectorSecrets([])
  expect(secrets.restore({ dsn: edited }, { dsn: stored })).toEqual({ dsn: expected })
  expect(secrets.restore({ dsn: edited }, { dsn: stored }, 'same-address')).toEqual({ dsn: edited })
})
