// Is loaded before a program, and ends it when it parses a certain document, as a full heap would.
const { parse } = JSON
JSON.parse = (text, reviver) => {
  if (String(text).startsWith('{"fatal"')) process.kill(process.pid, 'SIGKILL')
  return parse(text, reviver)
}
