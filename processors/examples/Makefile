# Builds the examples in a copy of this directory, with the installed headers. For headers in another place:
#   make CPPFLAGS=-I/opt/millrace/include
CFLAGS ?= -O2 -g
CXXFLAGS ?= -O2 -g
PLUGIN = -Wall -Wextra -fPIC -fvisibility=hidden -shared -Wl,-z,defs

all: $(addsuffix .so,$(basename $(wildcard *.c *.cc)))

%.so: %.c fields.h
	$(CC) -std=c11 $(PLUGIN) $(CPPFLAGS) $(CFLAGS) $(LDFLAGS) -o $@ $< $(LDLIBS) -lm
%.so: %.cc fields.h
	$(CXX) -std=c++17 $(PLUGIN) $(CPPFLAGS) $(CXXFLAGS) $(LDFLAGS) -o $@ $< $(LDLIBS)

.PHONY: all clean
clean:
	rm -f *.so
