/** Builds dist/ after `npm ci`, before `npm pack`, and when npm installs Sluice from a git URL. */
import '../bin/node-version.js'
import { execSync } from 'node:child_process'
import { existsSync } from 'node:fs'

if (existsSync('node_modules/rolldown')) {
  execSync('npm run --silent build && npm run --silent types', { stdio: 'inherit' })
} else {
  console.error('Sluice was not built: its devDependencies are not installed. Run `npm ci` to build it.')
  // `npm ci --omit=dev` may install next to an existing build, but a package must not ship without one.
  if (['pack', 'publish'].includes(process.env.npm_command)) process.exitCode = 1
}
