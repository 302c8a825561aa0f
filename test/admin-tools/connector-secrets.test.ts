/** Which edits of a URL keep the password that it hides. */
import { expect, it } from 'vitest'
import { ConnectorSecrets } from '../../src/admin-tools/connector-secrets.ts'

const STORED = 'db://u:one@a?password=two'

it.each([
  ['db://u:[hidden]@a?password=[hidden]', STORED],
  ['db://u:[hidden]@b?password=[hidden]', 'db://u:[hidden]@b?password=[hidden]'],
  ['db://u:new@a?password=[hidden]', 'db://u:new@a?password=[hidden]'],
  ['db://a/[hidden]', 'db://a/[hidden]'],
])('restores the passwords only in an unchanged URL: %s becomes %s', (edited, expected) => {
  expect(new ConnectorSecrets([]).restore({ dsn: edited }, { dsn: STORED })).toEqual({ dsn: expected })
})
