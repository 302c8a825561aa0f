/** One file, so that the slow servers start once. */
import { afterAll, beforeAll, describe } from 'vitest'
import { Authority } from '../../cluster/support/certificates.ts'
import { jdbcCases } from './jdbc-suite.ts'
import { searchCases } from './search-suite.ts'
import { startMysql, startPostgres, startSearch } from './servers.ts'

const authorities = { right: new Authority(), wrong: new Authority() }
const { certificate: cert, key } = authorities.right.issue('database', 'IP:127.0.0.1')
const STARTERS = { mysql: startMysql, postgres: startPostgres, search: startSearch }
const servers = {}

/** Starts those that are not yet running, so that `-t` starts only what it selects. */
function needs(...names: string[]): void {
  beforeAll(async () => {
    const starts = names
      .filter((name) => !servers[name])
      .map(async (name) => {
        servers[name] = await STARTERS[name]({ cert, key })
      })
    await Promise.allSettled(starts)
    await Promise.all(starts)
  }, 240_000)
}

afterAll(async () => {
  await Promise.all(Object.values(servers).map((server) => server.close()))
  for (const authority of Object.values(authorities)) authority.remove()
})

describe('JDBC on MySQL', () => {
  needs('mysql')
  jdbcCases(() => servers.mysql, {
    datetime: 'DATETIME',
    instant: 'TIMESTAMP',
    serial: 'BIGINT AUTO_INCREMENT',
    tls: {
      cipherQuery: "SHOW STATUS LIKE 'Ssl_version'",
      trust: (name) => `trustCertificateKeyStoreUrl=file:${authorities[name].certificate}`,
    },
  })
})

describe('JDBC on PostgreSQL', () => {
  needs('postgres')
  jdbcCases(() => servers.postgres, {
    datetime: 'TIMESTAMP',
    instant: 'TIMESTAMPTZ',
    serial: 'BIGSERIAL',
    tls: {
      cipherQuery: 'SELECT version FROM pg_stat_ssl WHERE pid = pg_backend_pid()',
      trust: (name) => `sslrootcert=${authorities[name].certificate}`,
    },
  })
})

describe('the Elasticsearch sink', () => {
  needs('search')
  searchCases(() => servers.search)
})
