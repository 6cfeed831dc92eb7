-- Makes wrk send random requests of a file, in which each ends with a zero byte. Prints a line of JSON like kvbench's.
local requests = {}

function init(arguments)
    for text in assert(io.open(arguments[1], "rb")):read("*a"):gmatch("(%Z+)%z") do
        requests[#requests + 1] = text
    end
    math.randomseed(tonumber(arguments[2]))
end

function request()
    return requests[math.random(#requests)]
end

function done(summary)
    local e = summary.errors
    print(string.format('{"ops": %d, "ops_per_s": %f, "failures": {"all": %d}}', summary.requests,
        summary.requests / summary.duration * 1e6, e.connect + e.read + e.write + e.status + e.timeout))
end
