/** Runs the ACL matrix against another broker, to check its expected values. See test/README.md. */
import { inspect } from 'node:util'
import { Command } from 'commander'
import { Matrix, rows, titleOf } from './matrix.ts'

async function main({ peer, verbose }: { readonly peer: string; readonly verbose?: boolean }): Promise<void> {
  const matrix = await Matrix.open(peer)
  let requests = 0
  let differences = 0
  for (const row of rows) {
    const cells = await matrix.run(row)
    if (cells.length === 0) console.log(`${titleOf(row)}: not advertised by the peer`)
    for (const { situation, version, expected, actual, response } of cells) {
      const label = `${titleOf(row)} v${version}, ${situation}`
      requests++
      if (verbose)
        console.log(`${label}: ${inspect(response, { depth: null, compact: true, breakLength: Infinity })}`)
      if (actual === expected) continue
      differences++
      console.log(`${label}: expected "${expected}", got "${actual}"`)
    }
  }
  matrix.close()
  console.log(`${rows.length} rows, ${requests} requests, ${differences} differences`)
  if (differences > 0) process.exitCode = 1
}

await new Command('node test/broker/security/acls/main.ts')
  .requiredOption('--peer <host:port>', 'the SASL_PLAINTEXT listener of a disposable single-node Kafka')
  .option('--verbose', 'print every response')
  .action(main)
  .parseAsync()
  .catch((error: unknown) => {
    console.error(`The ACL matrix could not run: ${error}`)
    process.exit(2)
  })
