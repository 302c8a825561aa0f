/** To regenerate the list of commands, run this file with `--update`. */
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { commandPath } from '../../src/cli/grammar/grammar.ts'
import { buildProgram } from '../../src/cli/program.ts'
import { capturingTerminal } from '../cli/simulated-terminal.ts'
import { ROOT, read } from './pages.ts'

const PAGE = 'docs/reference/cli.md'

function rowsOf(command): string[] {
  const own = `| \`${commandPath(command)}\` | ${command.description().replace(/[\\|<*]/g, '\\$&')} |\n`
  return [...(command._actionHandler === null ? [] : [own]), ...command.commands.flatMap(rowsOf)]
}

it(`${PAGE} lists the commands`, async () => {
  const { terminal } = capturingTerminal([], {})
  const program = buildProgram({ terminal, world: { clock: { wallMs: () => 0 } } })
  const rows = program.commands.filter((command) => !command._hidden).flatMap(rowsOf)
  const section = /(?<=<!-- generated: commands -->\n).*?(?=<!-- end -->)/s
  expect(read(PAGE)).toMatch(section)

  const table = `\n| Command | Does |\n|---|---|\n${rows.join('')}\n`
  await expect(read(PAGE).replace(section, () => table)).toMatchFileSnapshot(join(ROOT, PAGE))
})
