/** What the CLI and the SQL shell add to a service's 401. */
export const LOGIN_HINT =
  'Log in with --profile or --command-config. Their password is sent only to this machine or over https. The URL may also have USER:PASSWORD@.'
