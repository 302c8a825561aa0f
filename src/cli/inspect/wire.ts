/**
 * `sluice wire decode|encode`: converts protocol messages and records between hex and JSON, one per line, for
 * debugging.
 *
 * An invalid line produces an `error` line and does not stop the command. With `--strict`, the exit code is then 1.
 */
import type { Command } from 'commander'
import { type WireMode, wireLine } from '../../protocol/wire/line.ts'
import type { CliContext } from '../context.ts'
import { countOf, escapeControls } from '../output.ts'
import { piecesOf } from '../records/split.ts'

const STRICT_HELP = 'exit with 1 at the end if a line was invalid'

async function convert(
  { terminal }: CliContext,
  mode: WireMode,
  flags: { readonly strict?: boolean },
): Promise<void> {
  let invalidCount = 0
  for await (const line of piecesOf(terminal.readInput())) {
    if (line.length === 0) continue
    const converted = wireLine(mode, line.toString('utf8'))
    if (converted.startsWith('{"error":')) invalidCount++
    await terminal.write(`${escapeControls(converted)}\n`)
  }
  if (flags.strict && invalidCount > 0) throw new Error(`could not ${mode} ${countOf(invalidCount, 'line')}`)
}

export function addWireCommands(program: Command, context: CliContext): void {
  const wire = program.command('wire').description('decode and encode protocol messages as JSON lines')
  wire
    .command('decode')
    .description('{"api","version","kind","hex"} → {"api","version","kind","json"}')
    .option('--strict', STRICT_HELP)
    .action((flags) => convert(context, 'decode', flags))
  wire
    .command('encode')
    .description('{"api","version","kind","json"} → {"api","version","kind","hex"}')
    .option('--strict', STRICT_HELP)
    .action((flags) => convert(context, 'encode', flags))
}
