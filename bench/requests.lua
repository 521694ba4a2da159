-- wrk's side of load.py: one kind of request, chosen by the words after "--", and one line of JSON at the end.
-- NAME in the path and in the body becomes the prefix and a number: a new one for each request, or one of `cycle`.
-- After `most` of them, if that is not 0, the server is only asked whether it is ready.
-- BENCH_ACCEPT and BENCH_ENCODING replace the headers Accept and Accept-Encoding. BENCH_BODY names a file with a fixed body.
local method, path, content_type, prefix, cycle, body, most, fixed_body
local count = 0

function init(words)
  method, path, content_type, prefix, cycle, body = words[1], words[2], words[3], words[4], tonumber(words[5]), words[6]
  most = tonumber(words[7] or 0)
  wrk.headers["Authorization"] = "Bearer " .. os.getenv("BENCH_TOKEN")
  wrk.headers["Accept"] = os.getenv("BENCH_ACCEPT") or "application/json"
  wrk.headers["Accept-Encoding"] = os.getenv("BENCH_ENCODING")
  wrk.headers["Content-Type"] = content_type
  if os.getenv("BENCH_BODY") then fixed_body = assert(io.open(os.getenv("BENCH_BODY"), "rb")):read("*a") end
end

function request()
  if not body then return wrk.format(method, path, nil, fixed_body) end
  if most > 0 and count == most then return wrk.format("GET", "/readyz") end
  count = count + 1
  local name = prefix .. (cycle > 0 and count % cycle or count)
  local text = body:gsub("NAME", name, 1):gsub("COUNT", count, 1)
  return wrk.format(method, (path:gsub("NAME", name, 1)), nil, text)
end

function done(summary, latency)
  local wrong = summary.errors
  io.write(string.format(
    '{"requests": %d, "microseconds": %d, "refused": %d, "broken": %d, "p50": %d, "p99": %d, "bytes": %d}\n',
    summary.requests, summary.duration, wrong.status, wrong.connect + wrong.read + wrong.write + wrong.timeout,
    latency:percentile(50), latency:percentile(99), summary.bytes))
end
