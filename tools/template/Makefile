# make         builds @NAME@.so
# make load    loads it into the broker of this machine
# make unload  takes it out again
# Name the libraries that it needs in LDLIBS, here or on the command line: make LDLIBS=-lm
CFLAGS ?= -O2 -g
override CFLAGS += -std=c11 -Wall -Wextra -fPIC -fvisibility=hidden -Iinclude

@NAME@.so: @NAME@.c include/millrace/formats.h include/millrace/processor.h
	$(CC) $(CPPFLAGS) $(CFLAGS) -shared -Wl,-z,defs $(LDFLAGS) -o $@ $< $(LDLIBS)

.PHONY: load unload clean
load: @NAME@.so
	millrace process load $<
unload:
	millrace process unload @NAME@
clean:
	rm -f @NAME@.so
