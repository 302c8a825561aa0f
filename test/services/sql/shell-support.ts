/** Runs `sluice sql` in the test's process, against a server of its own. */
import { runProgram } from '../../../src/cli/program.ts'
import { readHostFile } from '../../../src/runtime/node/files/host-files.ts'
import { runShell } from '../../../src/services/sql/shell/shell.ts'
import { sqlService } from '../../../src/services/sql/sql.ts'
import { runTests } from '../../../src/services/sql/testing/run-tests.ts'
import { serviceContext } from '../support.ts'

export function startSqlServer(cluster, configs = {}) {
  const quick = { 'ksql.streams.default.dsl.store': 'in_memory', 'ksql.streams.commit.interval.ms': 10 }
  return sqlService.start(serviceContext(cluster, { ...quick, ...configs }))
}

/** `shellHost` defaults to the real clock and network. `result` fills while the command runs, and `more` overrides parts of the terminal. */
export async function sluiceSql(
  words: readonly string[],
  {
    input = '',
    environment = {},
    shellHost = undefined,
    result = { out: '', errors: '', code: 0 },
    ...more
  } = {},
) {
  const terminal = {
    arguments: ['sql', ...words],
    environment,
    write: async (text) => Object.assign(result, { out: result.out + text }),
    writeError: (text) => Object.assign(result, { errors: result.errors + text }),
    setExitCode: (code) => Object.assign(result, { code }),
    readInput: () => [Buffer.from(input)],
    onSignal: () => {},
    ...more,
  }
  const host = {
    shell: (options) => runShell(terminal, options, shellHost),
    test: (options) => runTests(terminal, options),
  }
  await runProgram({ terminal, world: { readFile: readHostFile }, sql: host })
  return result
}
