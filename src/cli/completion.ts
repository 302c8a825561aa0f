/**
 * `sluice completion SHELL`: prints a completion script.
 *
 * The scripts hold no list of commands. On each Tab they call `sluice __complete`, which walks the command tree, so they
 * stay correct when commands are added and after an upgrade.
 */
import { Argument, type Command, type Option } from 'commander'
import type { CliContext } from './context.ts'

/** The only output of `__complete` when the shell should complete a path itself. */
const FILES = ':files'

const SCRIPTS: Readonly<Record<string, string>> = {
  bash: `_sluice() {
  local word=\${COMP_WORDS[COMP_CWORD]} candidate rest
  COMPREPLY=()
  # Bash splits --flag=value into three words.
  [[ $word == = ]] && word=
  while IFS=$'\\t' read -r candidate rest; do
    if [[ $candidate == ${FILES} ]]; then compopt -o default; else COMPREPLY+=("$candidate"); fi
  done < <("$1" __complete -- "\${COMP_WORDS[@]:1:COMP_CWORD-1}" "$word" 2>/dev/null)
}
complete -F _sluice sluice
`,
  zsh: `#compdef sluice
_sluice() {
  local -a candidates
  candidates=(\${(f)"$("$words[1]" __complete -- "\${(@)words[2,CURRENT-1]}" "$PREFIX" 2>/dev/null)"})
  compset -P '--[^=]#='
  if [[ $candidates[1] == ${FILES} ]]; then _files; return; fi
  candidates=("\${(@)candidates/$'\\t'/:}")
  _describe sluice candidates
}
if [[ $funcstack[1] == _sluice ]]; then _sluice; else compdef _sluice sluice; fi
`,
  fish: `function __sluice_complete
  set -l words (commandline -opc)
  set -l word (commandline -ct)
  set -l flag (string match -r -- '^--[^=]+=' "$word")
  set -l candidates ($words[1] __complete -- $words[2..] "$word" 2>/dev/null)
  if test "$candidates[1]" = ${FILES}
    set candidates (__fish_complete_path (string replace -r -- '^--[^=]+=' '' "$word"))
  end
  string join \\n -- "$flag"$candidates
end
complete -c sluice -f -a '(__sluice_complete)'
`,
}

interface Position {
  readonly command: Command
  /** The option whose value comes next. */
  readonly option: Option | undefined
  readonly argumentCount: number
}

function positionAfter(program: Command, words: readonly string[]): Position {
  let command = program
  let option: Option | undefined
  let argumentCount = 0
  for (const word of words) {
    const child = command.commands.find((one) => one.name() === word || one.aliases().includes(word))
    if (word === '=') continue
    if (option !== undefined) option = undefined
    else if (word.startsWith('-'))
      option = command.options.find(
        ({ short, long, required }) => required && (word === short || word === long),
      )
    else if (child !== undefined) command = child
    else if (command.commands.length === 0) argumentCount++
  }
  return { command, option, argumentCount }
}

/** The lines for the last of `words`: a candidate each, with a tab and its description if it has one. */
function complete(program: Command, words: readonly string[]): string[] {
  const last = words.at(-1) ?? ''
  const [, flag, word = last] = /^(--[^=]+)=(.*)$/.exec(last) ?? []
  const before = [...words.slice(0, -1), ...(flag === undefined ? [] : [flag])]
  const { command, option, argumentCount } = positionAfter(program, before)
  const help = command.createHelp()
  const matching = (lines: readonly string[]): string[] => lines.filter((line) => line.startsWith(word))
  const valuesOf = (choices: readonly string[] | undefined, placeholder: string): string[] =>
    choices === undefined && /file|path|dir/.test(placeholder) ? [FILES] : matching(choices ?? [])
  if (option !== undefined) return valuesOf(option.argChoices, option.flags.slice(option.flags.indexOf('<')))
  if (word.startsWith('-'))
    return matching(help.visibleOptions(command).map((one) => `${one.long ?? one.short}\t${one.description}`))
  if (command.commands.length > 0)
    return matching(help.visibleCommands(command).map((one) => `${one.name()}\t${one.description()}`))
  const declared = command.registeredArguments
  const argument = declared[argumentCount] ?? declared.find(({ variadic }) => variadic)
  return argument === undefined ? [] : valuesOf(argument.argChoices, argument.name())
}

export function addCompletionCommand(program: Command, { terminal }: CliContext): void {
  program
    .command('completion')
    .description('print a shell completion script')
    .addArgument(new Argument('<shell>', 'the shell').choices(Object.keys(SCRIPTS)))
    .addHelpText(
      'after',
      `
Add to the shell's startup file:
  bash  source <(sluice completion bash)
  zsh   source <(sluice completion zsh)    # after compinit
  fish  sluice completion fish | source`,
    )
    .action((shell: string) => terminal.write(SCRIPTS[shell] ?? ''))
  program.command('__complete [words...]', { hidden: true }).action((words: string[]) =>
    terminal.write(
      complete(program, words)
        .map((line) => `${line.split('\n', 1)[0]}\n`)
        .join(''),
    ),
  )
}
