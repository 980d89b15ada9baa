<?xml version="1.0" encoding="UTF-8"?>
<testsuites name="run-20270105-153127-26383" tests="1" failures="0" errors="0" skipped="0" flakes="0" time="3.149">
<testsuite name="demo" file="demo.toml" timestamp="2027-01-05T15:31:27.369Z" tests="1" failures="0" errors="0" skipped="0" flakes="0" time="3.149">
<testcase name="demo" classname="demo" file="demo.toml" line="1" time="3.149"></testcase></testsuite></testsuites>
